endpoints: https://10.0.0.1:2379,https://10.0.0.2:2379,https://10.0.0.3:2379
ca-file: /etc/copse/ca.pem
username: "{host}"
password-file: /etc/copse/password
key: /prod/app/defaults.yaml
layer: ["/prod/app/hosts/{host}.yaml"]
optional: ["/prod/app/hosts/{host}.yaml"]
# Parse the YAML, and write its values as variables
typed: true
format: env
dest: /etc/app.env
reload: systemctl restart app
health: curl -fsS localhost:9000
# Give the application 5 s to start, and restart one machine at a time
grace: 5s
lock: /locks/prod/app
report: /status/prod/app/{host}
