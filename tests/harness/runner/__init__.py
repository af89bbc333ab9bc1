"""The runner behind scripts/test. It needs only the standard library, because it starts before anything is installed."""
