"""Restores of damaged backups on real servers."""
