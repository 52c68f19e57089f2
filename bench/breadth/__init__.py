"""The jobs of bench/tables/breadth.py, in each language, and the data that they work on."""
