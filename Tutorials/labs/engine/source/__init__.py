"""The source labs, in which a student changes a copy of the server. Start with exercise.py."""
