site:
  port: 8080
  greeting: Hello
  owner: nobody
