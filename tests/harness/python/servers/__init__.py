"""Servers of other projects, as users run them: installed by package name once, and started on loopback for each test."""
