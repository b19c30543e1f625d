# A whole configuration of Prometheus for Twinring. If you have one, copy the two jobs and the line
# of rule_files into it. Alerts and dashboards go by these names of the jobs.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

scrape_configs:
  - job_name: twinring-proxy
    # metrics_path: /metrics/brief # one series for each server, not about 50
    static_configs:
      - targets: ["web1:9150", "web2:9150"] # proxy.yml: `metrics: 0.0.0.0:9150`

  - job_name: twinring-agent
    static_configs:
      - targets: ["web1:9151", "web2:9151"] # agent.yml: `metrics: 0.0.0.0:9151`
