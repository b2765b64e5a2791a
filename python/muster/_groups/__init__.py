"""Process groups that can be abandoned and recreated, and what ranks exchange over them."""
