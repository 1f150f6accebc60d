"""A reader of the manual: its lines, shells to type them into, and a browser."""
