# Default rules for devices without an agent.
rule_files: [../default.yaml]
evaluation_interval: 1m
tests:
  - name: down
    interval: 1m
    input_series:
      - series: warren_agentless_up{node="a", device="a"}
        values: 1 0 1
      - series: warren_agentless_up{node="a", device="a", tags=",intermittent,"}
        values: 0 0 0
    alert_rule_test:
      - {eval_time: 0m, alertname: DeviceDown}
      - {eval_time: 2m, alertname: DeviceDown}
      - {eval_time: 1m, alertname: MachineDown}
      - eval_time: 1m
        alertname: DeviceDown
        exp_alerts:
          - exp_labels: {severity: critical, node: a, device: a}
            exp_annotations:
              summary: 'a is down'
              action: 'Check its power and network connection, then: warren sources test a'

  - name: no poller
    interval: 1m
    input_series:
      - series: warren_agentless_unpolled{node="a", device="a"}
        values: 1 1 stale
    alert_rule_test:
      - {eval_time: 0m, alertname: NoPoller}
      - {eval_time: 2m, alertname: NoPoller}
      - eval_time: 1m
        alertname: NoPoller
        exp_alerts:
          - exp_labels: {severity: critical, node: a, device: a}
            exp_annotations:
              summary: 'a has no working poller'
              action: 'See why: warren sources'

  - name: supplies with and without a percentage
    interval: 1m
    input_series:
      - series: warren_supply_remaining_ratio{node="a", device="a", supply="black"}
        values: 0.5 0.05
      - series: warren_supply_remaining_ratio{node="a", device="a", supply="cyan"}
        values: 0.5 0.15
      - series: warren_supply_low{node="a", device="a", supply="cyan"}
        values: 0 1
      - series: warren_supply_low{node="a", device="a", supply="drum"}
        values: 0 1
      - series: warren_supply_remaining_ratio{node="a", device="a", supply="yellow"}
        values: 0.5 0.15
      - series: warren_supply_low{node="a", device="a", supply="yellow"}
        values: 0 0
    alert_rule_test:
      - {eval_time: 0m, alertname: SupplyLow}
      - eval_time: 1m
        alertname: SupplyLow
        exp_alerts:
          - exp_labels: {severity: warning, node: a, device: a, supply: black}
            exp_annotations:
              summary: 'black of a is low: 5% left'
              action: 'Order a replacement.'
          - exp_labels: {severity: warning, node: a, device: a, supply: cyan}
            exp_annotations:
              summary: 'cyan of a is low: 15% left'
              action: 'Order a replacement.'
          - exp_labels: {severity: warning, node: a, device: a, supply: drum}
            exp_annotations:
              summary: 'drum of a is low'
              action: 'Order a replacement.'

  - name: a jam needs a person, and low paper does not
    interval: 1m
    input_series:
      - series: warren_printer_fault{node="a", device="a", fault="jammed"}
        values: 1x6
      - series: warren_printer_fault{node="a", device="a", fault="low paper"}
        values: 1x6
      - series: warren_printer_fault{node="a", device="a", fault="no toner"}
        values: 1x6
      - series: warren_printer_fault{node="a", device="a", fault="offline"}
        values: 1x6
    alert_rule_test:
      - {eval_time: 4m, alertname: PrinterFault}
      - eval_time: 5m
        alertname: PrinterFault
        exp_alerts:
          - exp_labels: {severity: warning, node: a, device: a, fault: jammed}
            exp_annotations:
              summary: 'a reports a fault: jammed'
              action: 'Have somebody look at the printer.'

  - name: a UPS
    interval: 1m
    input_series:
      - series: warren_on_battery{node="a", device="a"}
        values: 0 1
      - series: warren_battery_low{node="a", device="a"}
        values: 0 1
      - series: warren_battery_bad{node="a", device="a"}
        values: 0 1
    alert_rule_test:
      - {eval_time: 0m, alertname: OnBattery}
      - {eval_time: 0m, alertname: BatteryLow}
      - {eval_time: 0m, alertname: BatteryBad}
      - eval_time: 1m
        alertname: OnBattery
        exp_alerts:
          - exp_labels: {severity: critical, node: a, device: a}
            exp_annotations:
              summary: 'a is running on its battery'
              action: 'Check the mains supply, and shut down what it powers before the battery runs out.'
      - eval_time: 1m
        alertname: BatteryLow
        exp_alerts:
          - exp_labels: {severity: critical, node: a, device: a}
            exp_annotations:
              summary: 'The battery of a is low'
              action: 'Unless it is charging, shut down what it powers now.'
      - eval_time: 1m
        alertname: BatteryBad
        exp_alerts:
          - exp_labels: {severity: warning, node: a, device: a}
            exp_annotations:
              summary: 'The battery of a is worn out or faulty'
              action: 'Replace the battery.'

  - name: components
    interval: 1m
    input_series:
      - series: warren_component_failing{node="a", device="a", component="fan"}
        values: 0 1
      - series: warren_component_failing{node="a", device="a", component="PSU2"}
        values: 0 2
    alert_rule_test:
      - {eval_time: 0m, alertname: ComponentFailing}
      - eval_time: 1m
        alertname: ComponentFailing
        exp_alerts:
          - exp_labels: {severity: warning, node: a, device: a, component: fan}
            exp_annotations:
              summary: 'fan of a reports a warning'
              action: 'Check the part and its cables, and replace it if the fault stays.'
          - exp_labels: {severity: critical, node: a, device: a, component: PSU2}
            exp_annotations:
              summary: 'PSU2 of a has failed'
              action: 'Check the part and its cables, and replace it if the fault stays.'

  - name: problems
    interval: 1m
    input_series:
      - series: warren_device_problem{node="a", device="a", problem="on bypass"}
        values: _ 1 stale
      - series: warren_device_problem{node="a", device="a", problem="output off"}
        values: _ 2 stale
    alert_rule_test:
      - {eval_time: 0m, alertname: DeviceProblem}
      - eval_time: 1m
        alertname: DeviceProblem
        exp_alerts:
          - exp_labels: {severity: warning, node: a, device: a, problem: on bypass}
            exp_annotations:
              summary: 'a: on bypass'
              action: 'Look up the cause in the log or the management interface of the device.'
          - exp_labels: {severity: critical, node: a, device: a, problem: output off}
            exp_annotations:
              summary: 'a: output off'
              action: 'Look up the cause in the log or the management interface of the device.'
      - {eval_time: 2m, alertname: DeviceProblem}

  - name: an uplink stays down after its neighbour is forgotten, and a desk's port or a disabled one is no alert
    interval: 1m
    input_series:
      - series: warren_interface_up{node="a", device="a", interface="core"}
        values: 1 0x90 1
      - series: warren_interface_uplink{node="a", device="a", interface="core"}
        values: 1 stale
      - series: warren_interface_up{node="a", device="a", interface="desk"}
        values: 1 0x90
      - series: warren_interface_up{node="a", device="a", interface="old"}
        values: 1 0x90
      - series: warren_interface_uplink{node="a", device="a", interface="old"}
        values: 1 0x90
    alert_rule_test:
      - {eval_time: 0m, alertname: UplinkDown}
      - {eval_time: 92m, alertname: UplinkDown}
      - eval_time: 90m
        alertname: UplinkDown
        exp_alerts:
          - exp_labels: {severity: critical, node: a, device: a, interface: core}
            exp_annotations:
              summary: 'Uplink core of a is down'
              action: 'Check the cable and the device at its other end. If the link is no longer used, disable the port.'

  - name: errors count on uplinks, by their share of the packets
    interval: 1m
    input_series:
      - series: warren_interface_errors_per_second{node="a", device="a", interface="core"}
        values: 5x6
      - series: warren_interface_packets_per_second{node="a", device="a", interface="core"}
        values: 100x6
      - series: warren_interface_uplink{node="a", device="a", interface="core"}
        values: 1x6
      - series: warren_interface_errors_per_second{node="a", device="a", interface="busy"}
        values: 5x6
      - series: warren_interface_packets_per_second{node="a", device="a", interface="busy"}
        values: 10000x6
      - series: warren_interface_uplink{node="a", device="a", interface="busy"}
        values: 1x6
      - series: warren_interface_errors_per_second{node="a", device="a", interface="desk"}
        values: 5x6
      - series: warren_interface_packets_per_second{node="a", device="a", interface="desk"}
        values: 100x6
    alert_rule_test:
      - {eval_time: 4m, alertname: UplinkErrors}
      - eval_time: 5m
        alertname: UplinkErrors
        exp_alerts:
          - exp_labels: {severity: warning, node: a, device: a, interface: core}
            exp_annotations:
              summary: 'Uplink core of a has 5.0 errors a second'
              action: 'Replace the cable or the transceiver, and compare speed and duplex at both ends.'

  - name: messages
    interval: 1m
    input_series:
      - series: warren_messages{node="a", device="a", kind="critical"}
        values: 0 1
      - series: warren_messages{node="a", device="a", kind="match"}
        values: 0 3
      - series: warren_messages{node="a", device="a", kind="error"}
        values: 9 9
    alert_rule_test:
      - {eval_time: 0m, alertname: CriticalMessage}
      - {eval_time: 0m, alertname: MessageMatched}
      - eval_time: 1m
        alertname: CriticalMessage
        exp_alerts:
          - exp_labels: {severity: warning, node: a, device: a, kind: critical}
            exp_annotations:
              summary: 'a has sent a critical trap or log message'
              action: 'Read it: warren device a --events'
      - eval_time: 1m
        alertname: MessageMatched
        exp_alerts:
          - exp_labels: {severity: warning, node: a, device: a, kind: match}
            exp_annotations:
              summary: 'a has sent a message that matches a pattern of its source'
              action: 'Read it: warren device a --events'
