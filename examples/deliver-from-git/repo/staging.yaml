site:
  owner: the testers
