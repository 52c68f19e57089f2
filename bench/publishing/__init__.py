"""The parts of bench/publish.py: stores take turns, turns become figures, and figures pages."""
