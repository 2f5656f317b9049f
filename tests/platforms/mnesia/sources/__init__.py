"""The programs whose Mnesia databases are moved."""
