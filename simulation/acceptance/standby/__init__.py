"""Moves a database between two sandboxes. `.ci/standby` sets it up."""
