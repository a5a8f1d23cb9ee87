# Default rules for brokers, cloud accounts and their devices.
rule_files: [../default.yaml]
evaluation_interval: 15s
tests:
  - name: a source is down
    interval: 1m
    input_series:
      - series: warren_source_up{node="a", device="plant"}
        values: 1 0 1
    alert_rule_test:
      - {eval_time: 0m, alertname: SourceDown}
      - {eval_time: 2m, alertname: SourceDown}
      - {eval_time: 1m, alertname: DeviceDown}
      - eval_time: 1m
        alertname: SourceDown
        exp_alerts:
          - exp_labels: {severity: critical, node: a, device: plant}
            exp_annotations:
              summary: 'Source plant is down, so its devices are unknown'
              action: 'Check the service and the credentials, then: warren sources test plant'

  - name: a silent sensor is not down
    interval: 1m
    input_series:
      - series: warren_agentless_up{node="a", device="a", class="sensor"}
        values: 1 0 1
      - series: warren_sensor_silent{node="a", device="a", class="sensor"}
        values: _ 1 stale
      - series: warren_sensor_silent{node="b", device="b", class="sensor", tags=",intermittent,"}
        values: 1 1 1
    alert_rule_test:
      - {eval_time: 0m, alertname: SensorSilent}
      - {eval_time: 2m, alertname: SensorSilent}
      - {eval_time: 1m, alertname: DeviceDown}
      - eval_time: 1m
        alertname: SensorSilent
        exp_alerts:
          - exp_labels: {severity: warning, node: a, device: a, class: sensor}
            exp_annotations:
              summary: 'a is silent'
              action: 'Check its battery or power, and its radio link. If it is gone for good: warren sensors forget a'

  - name: the batteries of a sensor and of a UPS
    interval: 1m
    input_series:
      - series: warren_battery_low{node="a", device="a", class="sensor"}
        values: 0 1 0
      - series: warren_battery_low{node="b", device="ups"}
        values: 1 0 0
    alert_rule_test:
      - {eval_time: 0m, alertname: SensorBatteryLow}
      - {eval_time: 2m, alertname: SensorBatteryLow}
      - {eval_time: 1m, alertname: BatteryLow}
      - eval_time: 1m
        alertname: SensorBatteryLow
        exp_alerts:
          - exp_labels: {severity: warning, node: a, device: a, class: sensor}
            exp_annotations:
              summary: 'The battery of a is low'
              action: 'Replace or charge the battery.'

  - name: only drift that lasts
    interval: 30s
    input_series:
      - series: warren_sensor_drift{node="a", device="a", setting="interval"}
        values: 1 0 1 1 1 0
    alert_rule_test:
      - {eval_time: 15s, alertname: SensorDrift}
      - {eval_time: 1m45s, alertname: SensorDrift}
      - {eval_time: 2m30s, alertname: SensorDrift}
      - eval_time: 2m
        alertname: SensorDrift
        exp_alerts:
          - exp_labels: {severity: warning, node: a, device: a, setting: interval}
            exp_annotations:
              summary: 'The setting interval of a is not what was asked for'
              action: 'Compare the two with warren device a, and send the setting again with warren sensors set.'

  - name: an unusual value outlasts a short return
    interval: 1m
    input_series:
      - series: warren_sensor_unusual{node="a", device="a", name="temperature"}
        values: 0 1 0x12
    alert_rule_test:
      - {eval_time: 0m, alertname: SensorUnusual}
      - {eval_time: 13m, alertname: SensorUnusual}
      - eval_time: 9m
        alertname: SensorUnusual
        exp_alerts:
          - exp_labels: {severity: info, node: a, device: a, name: temperature}
            exp_annotations:
              summary: 'temperature of a is far outside its usual range'
              action: 'Check the place and the sensor: warren device a'
