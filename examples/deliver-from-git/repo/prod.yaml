site:
  owner: the shop
