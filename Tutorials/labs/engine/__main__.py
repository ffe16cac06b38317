"""__main__.py: the entry point for `python3 -m engine` and for the launcher, Tutorials/labs/labs."""

import sys

from engine.cli import main

if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
