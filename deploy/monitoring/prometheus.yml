# Scrapes the three members of `quorate local`. For other clusters, define one job per cluster, with "quorate" in its name and the members'
# admin ports as its targets.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [rules.yml]
scrape_configs:
  - job_name: quorate
    static_configs:
      - targets: ["127.0.0.1:2381", "127.0.0.1:2481", "127.0.0.1:2581"]
