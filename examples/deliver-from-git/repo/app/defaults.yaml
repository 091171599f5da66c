banner: Open
data: /var/lib/app
