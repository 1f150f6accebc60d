"""Folders of the source."""

import pathlib

E2E = pathlib.Path(__file__).resolve().parents[2]
TOP = E2E.parents[1]
