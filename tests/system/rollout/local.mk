# reports, rollout and push --canary
