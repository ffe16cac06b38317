# Publishes the book on GitHub Pages. Tutorials/project/publishing.md names the setting that this needs.
name: site
on:
  push:
    branches: [main]
  workflow_dispatch:
permissions:
  contents: read
  pages: write
  id-token: write
concurrency: site
jobs:
  site:
    # A new repository or a fork doesn't have Pages enabled yet, which shouldn't fail its pushes.
    if: github.event.repository.has_pages || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    environment:
      name: github-pages
      url: ${{ steps.deployment.outputs.page_url }}
    steps:
      - uses: actions/checkout@v6
      - run: python3 Tutorials/book/build site
      - run: bash Tutorials/scripts/install.sh
      - id: pages
        uses: actions/configure-pages@v5
      - run: python3 Tutorials/reference/package/document site/swift "$BASE/swift"
        env:
          BASE: ${{ steps.pages.outputs.base_path }}
      - uses: actions/upload-pages-artifact@v4
        with:
          path: site
      - id: deployment
        uses: actions/deploy-pages@v5
