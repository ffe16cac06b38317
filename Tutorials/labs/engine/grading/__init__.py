"""Grading: turns what students hand in into scores and feedback. Start with grade.py."""
