"""Imports from a plain server into a sandbox. `.ci/imports` sets it up."""
