site:
  owner: the outlet
