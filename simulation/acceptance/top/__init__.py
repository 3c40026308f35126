"""`pilot top` and the command grammar on real servers."""
