"""What the tests of processes share. Begin with servers.py."""
