# Scrape configuration for the servers of compose.yaml. Put alerts.yml beside it, and let Prometheus
# join the network of compose.yaml. Elsewhere, replace the targets.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [alerts.yml]
scrape_configs:
  - job_name: cloakroom
    static_configs:
      - targets: ["store-1:9121", "store-2:9121", "store-3:9121", "store-4:9121", "store-5:9121", "store-6:9121"]
