global:
  scrape_interval: 5s
  evaluation_interval: 5s
rule_files: [alerts.yml]
scrape_configs:
  - job_name: tanist
    static_configs:
      # One entry for each database, with all its nodes.
      - targets: ["a:7480", "b:7480", "w:7480"]
        labels: {database: app}
