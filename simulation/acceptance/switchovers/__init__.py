"""Switchovers that meet a slow coordinator, a failure or an awkward client."""
