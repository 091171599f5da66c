"""What the Python tests share: a client, a member, a cluster, and ways to make them fail. Standard library only."""
from lib import loader

loader.install()
