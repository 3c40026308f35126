"""The helpers that several Python suites use."""
