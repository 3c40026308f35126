"""Declared users and objects of the databases that have no primary."""
