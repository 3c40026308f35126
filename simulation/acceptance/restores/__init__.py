"""Restores of tables, and restores that reuse the live data, on real servers."""
