# How to reach the servers, and log in
endpoints: https://10.0.0.1:2379,https://10.0.0.2:2379,https://10.0.0.3:2379
ca-file: /etc/copse/ca.pem
username: "{host}"
password-file: /etc/copse/password
# The values: each layer overrides what comes before it, and the host's layer may be missing
key: /prod/defaults.yaml
layer: [/prod/prod.yaml, "/prod/hosts/{host}.yaml"]
optional: ["/prod/hosts/{host}.yaml"]
# The files to build, and where they go
template: /prod/nginx
decrypt: age -d -i /etc/copse/age.key
dest: /etc/nginx/site
# Test the files, load them, and then test the running service
check: nginx -t
reload: echo "return 200 $(date +%s%N);" >/etc/nginx/stamp.conf && systemctl reload-or-restart nginx
health: echo "return 200 $(curl -fsS localhost:8080/stamp);" | cmp -s - /etc/nginx/stamp.conf
# The key in which the machine reports its state
report: /status/prod/nginx/{host}
