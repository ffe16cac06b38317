#!/usr/bin/env python3
"""licenses.py: prints the version, source location and license of the third-party software that we redistribute.

    Tutorials/deploy/licenses.py FILE...       covers these files, given by the paths they're installed at
    Tutorials/deploy/licenses.py --installed   covers every package on this system, for a container image

A handwritten list would go stale whenever a library gained a dependency, so we ask the system instead:

    file --> its package --> the version, source package and copyright file --> the licenses that file refers to

That needs dpkg, on Debian or Ubuntu. A file that belongs to neither a package nor the Swift toolchain is an error,
because we can't tell whether we're allowed to redistribute it.

READ NEXT  archive.sh
"""

import dataclasses
import functools
import json
import os
import re
import shutil
import subprocess
import sys
import textwrap
import urllib.parse
from pathlib import Path

#: Where each distribution keeps the source of every version it has published, even after an update has replaced it.
SOURCE_URLS = {
    "debian": "https://snapshot.debian.org/package/{name}/{version}/",
    "ubuntu": "https://launchpad.net/ubuntu/+source/{name}/{version}",
}
#: Copyright files refer to the best-known licenses in this directory instead of quoting them.
COMMON_LICENSES = Path("/usr/share/common-licenses")
#: Credits that a component's license file asks for or leaves out, so copying that file isn't enough.
CREDITS = {
    "libfreetype6": "This software is based in part on the work of the FreeType Team, https://freetype.org",
    "Swift runtime": "Its character tables derive from data by Unicode, Inc., https://www.unicode.org/license.txt",
}
LINE_WIDTH = 80
INTRODUCTION = """Third-party software

etcd in Swift is distributed together with the software below, each under its own license. We haven't
modified it. The list comes first, followed by the license texts. A package's text covers its whole
source tree, so it may also mention files that aren't included here.
"""


@dataclasses.dataclass(frozen=True, order=True)
class Component:
    name: str
    version: str
    sources: tuple[str, ...]
    license: str


def output(*command):
    return subprocess.check_output(command, text=True)


def source_url(name, version):
    # A derivative such as Linux Mint names the distribution that its libraries come from in ID_LIKE.
    for distribution in output("sh", "-c", ". /etc/os-release; echo $ID $ID_LIKE").split():
        if distribution in SOURCE_URLS:
            return SOURCE_URLS[distribution].format(name=name, version=urllib.parse.quote(version))
    sys.exit("licenses.py: can't tell where this distribution publishes its source. Run this on Debian or Ubuntu.")


@functools.cache
def package(name):
    """Describes an installed package."""
    fields = "${Package}|${Version}|${source:Package}|${source:Version}|${Built-Using}"
    record = output("dpkg-query", "--show", f"--showformat={fields}", name)
    name, version, source, source_version, built_using = record.split("|")
    # A statically linked binary also contains code from the source packages that it lists under Built-Using.
    sources = [(source, source_version), *re.findall(r"(\S+) \(= (\S+)\)", built_using)]
    file = Path("/usr/share/doc", name, "copyright")
    if not file.exists():
        sys.exit(f"licenses.py: {file} is missing. Reinstall {name} with its documentation.")
    urls = tuple(source_url(source_name, source_version) for source_name, source_version in sources)
    return Component(name, version, urls, license=file.read_text(encoding="utf-8", errors="replace"))


def swift_runtime(file):
    """Describes the Swift toolchain's runtime if the file is part of it, and otherwise returns None."""
    for directory in file.resolve().parents:
        license_file = directory / "share/swift/LICENSE.txt"
        if license_file.exists() and file.resolve().is_relative_to(directory / "lib/swift"):
            tag = json.loads(output(directory / "bin/swiftc", "-print-target-info"))["swiftCompilerTag"]
            text = license_file.read_text("utf-8")
            if file.name.startswith(("libdispatch", "libBlocksRuntime")):
                name = "libdispatch"
                repository = "swift-corelibs-libdispatch"
            else:
                name = "Swift runtime"
                repository = "swift"
            url = f"https://github.com/swiftlang/{repository}/tree/{tag}"
            return Component(name, version=tag, sources=(url,), license=text)
    return None


def owners(files):
    """Maps each file that dpkg installed to the name of its package."""
    # /lib is a symlink to /usr/lib, and dpkg knows a file by only one of the two paths, so we ask for both.
    paths = [os.path.realpath(file) for file in files]
    paths += [path.removeprefix("/usr") for path in paths]
    found = subprocess.run(["dpkg-query", "--search", *paths], capture_output=True, text=True).stdout
    return {Path(path).resolve(): name for name, path in re.findall(r"(?m)^(\S+): (/.*)", found)}


def components_of(files):
    """Groups the files' names by the component they belong to."""
    packages = owners(files)
    components = {}
    for file in files:
        package_name = packages.get(file.resolve())
        component = package(package_name) if package_name else swift_runtime(file)
        if not component:
            sys.exit(
                f"licenses.py: no package owns {file}, so its license is unknown. Use your distribution's copy instead."
            )
        components.setdefault(component, set()).add(file.name)
    return components


def installed_components():
    listed = output("dpkg-query", "--show", "--showformat=${db:Status-Status} ${binary:Package}\n")
    return {package(name): set() for name in re.findall(r"(?m)^installed (.*)", listed)}


def entry(component, files):
    lines = [f"{component.name} {component.version}"]
    lines += [f"    File:   {name}" for name in sorted(files)]
    lines += [f"    Source: {url}" for url in component.sources]
    if component.name in CREDITS:
        lines.append(f"    {CREDITS[component.name]}")
    return "\n".join(lines) + "\n"


def section(title, text):
    rule = "=" * LINE_WIDTH
    heading = textwrap.fill(title, LINE_WIDTH, break_on_hyphens=False)
    return f"{rule}\n{heading}\n{rule}\n\n{text}"


def notice(components):
    """Returns the whole document: the components, their copyright files, and the common licenses those cite."""
    parts = [INTRODUCTION, *(entry(component, components[component]) for component in sorted(components))]

    # Packages that were built from the same source share a copyright file, so print it only once.
    names_by_license = {}
    for component in sorted(components):
        names_by_license.setdefault(component.license, []).append(component.name)
    parts += [section(", ".join(names), text) for text, names in names_by_license.items()]

    mentioned = set(re.findall(r"common-licenses/([\w.-]*\w)", "\n".join(names_by_license)))
    for file in sorted(COMMON_LICENSES.iterdir()):
        if file.name in mentioned:
            parts.append(section(str(file), file.read_text("utf-8")))
    return "\n".join(parts)


def main(arguments):
    if not shutil.which("dpkg-query"):
        sys.exit("licenses.py: can't look up licenses without dpkg. Run this on Debian or Ubuntu.")
    if arguments == ["--installed"]:
        components = installed_components()
    elif arguments and not arguments[0].startswith("-"):
        components = components_of([Path(argument) for argument in arguments])
    else:
        sys.exit(__doc__)
    sys.stdout.buffer.write(notice(components).encode())


if __name__ == "__main__":
    main(sys.argv[1:])
