"""The programs of former releases, and the data that they have recorded."""
