# types, layers, templates and secrets
