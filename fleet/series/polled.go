package series

// The metrics that pollers report for devices without an agent. Where machines have a metric with
// the same meaning, such as DiskUsed or CertificateRemaining, pollers use that metric instead.
const (
	AgentlessUp  = "warren_agentless_up"
	ProbeSeconds = "warren_probe_seconds"

	ProbePhaseSeconds = "warren_probe_phase_seconds"
	ProbeLoss         = "warren_probe_loss_ratio"
	ProbeHTTPStatus   = "warren_probe_http_status"
	SensorValue       = "warren_sensor_value"

	InterfaceUp       = "warren_interface_up"
	InterfaceUplink   = "warren_interface_uplink"
	InterfaceSpeed    = "warren_interface_speed_bytes_per_second"
	InterfaceReceived = "warren_interface_received_bytes_per_second"
	InterfaceSent     = "warren_interface_sent_bytes_per_second"
	InterfacePackets  = "warren_interface_packets_per_second"
	InterfaceErrors   = "warren_interface_errors_per_second"
	InterfaceDiscards = "warren_interface_discards_per_second"
	PoEWatts          = "warren_poe_watts"
	PoEBudget         = "warren_poe_budget_watts"
	PoEDelivering     = "warren_poe_delivering"

	SupplyRemaining = "warren_supply_remaining_ratio"
	SupplyLow       = "warren_supply_low"
	PagesPrinted    = "warren_pages_printed"
	PrinterFault    = "warren_printer_fault"

	Battery        = "warren_battery_ratio"
	BatterySeconds = "warren_battery_remaining_seconds"
	BatteryLow     = "warren_battery_low"
	BatteryBad     = "warren_battery_bad"
	OnBattery      = "warren_on_battery"
	OutputLoad     = "warren_output_load_ratio"

	PowerWatts       = "warren_power_watts"
	PowerOn          = "warren_power_on"
	ComponentFailing = "warren_component_failing"
	SensorCelsius    = "warren_sensor_celsius"
	FanRPM           = "warren_fan_rpm"
	DeviceProblem    = "warren_device_problem"

	Messages        = "warren_messages"
	DiscoveredHosts = "warren_discovered_hosts"

	SourceUp      = "warren_source_up"
	SourceDevices = "warren_source_devices"
	BilledCalls   = "warren_source_billed_calls_per_hour"
	SensorDrift   = "warren_sensor_drift"
	SensorUnusual = "warren_sensor_unusual"
	PortExposed   = "warren_port_exposed"
	PortsExposed  = "warren_ports_exposed"
)

// Polled describes the metrics that only pollers report. These metrics are sent by name, so their
// number is 0.
func Polled() []Metric {
	return []Metric{
		{0, AgentlessUp, Boolean, "", "1 if the device has answered its poll as it should, 0 if not; absent while nobody polls it."},
		{0, ProbeSeconds, Seconds, "", "How long the poll took; for ping, the round trip."},
		{0, ProbePhaseSeconds, Seconds, "phase", "Time for resolve, connect, tls, wait and transfer."},
		{0, ProbeLoss, Ratio, "", "Share of the pings that got no answer."},
		{0, ProbeHTTPStatus, Count, "", "The status code of the answer."},
		{0, SensorValue, Count, "name", "A value that has no metric of its own."},
		{0, InterfaceUp, Boolean, "interface", "1 if the interface has a link."},
		{0, InterfaceUplink, Boolean, "interface", "1 if the interface leads to a switch, router or access point; 0 if it has been disabled."},
		{0, InterfaceSpeed, BytesPerSecond, "interface", "What the link can carry."},
		{0, InterfaceReceived, BytesPerSecond, "interface", "Rate of incoming traffic."},
		{0, InterfaceSent, BytesPerSecond, "interface", "Rate of outgoing traffic."},
		{0, InterfacePackets, PerSecond, "interface", "Rate of unicast packets in both directions."},
		{0, InterfaceErrors, PerSecond, "interface", "Rate of errors in both directions."},
		{0, InterfaceDiscards, PerSecond, "interface", "Rate of discarded packets in both directions."},
		{0, PoEWatts, Count, "", "Power that the switch delivers over Ethernet."},
		{0, PoEBudget, Count, "", "Power that it can deliver."},
		{0, PoEDelivering, Boolean, "interface", "1 if the port delivers power."},
		{0, SupplyRemaining, Ratio, "supply", "What is left of a printer's supply; absent where the printer gives no percentage."},
		{0, SupplyLow, Boolean, "supply", "1 if the supply is low or empty, by its level or by the printer's word."},
		{0, PagesPrinted, Count, "", "Pages in the printer's life."},
		{0, PrinterFault, Boolean, "fault", "1 for each fault that the printer reports."},
		{0, Battery, Ratio, "", "Charge of the battery."},
		{0, BatterySeconds, Seconds, "", "How long the battery would last."},
		{0, BatteryLow, Boolean, "", "1 if the device calls its battery low."},
		{0, BatteryBad, Boolean, "", "1 if the battery has to be replaced."},
		{0, OnBattery, Boolean, "", "1 if the UPS runs on its battery."},
		{0, OutputLoad, Ratio, "line", "Load on an output of the UPS."},
		{0, PowerWatts, Count, "", "Power that a server draws, or that a UPS delivers."},
		{0, PowerOn, Boolean, "", "1 if the server is switched on."},
		{0, ComponentFailing, Count, "component", "0 if a fan, power supply or other part is well, 1 for a warning, 2 if it has failed."},
		{0, SensorCelsius, Celsius, "sensor", "Reading of a temperature sensor."},
		{0, FanRPM, Count, "fan", "Revolutions of a fan in a minute."},
		{0, Messages, Count, "kind", "Traps, syslog lines and log entries of the last 15 minutes, by their severity or by the pattern that they match."},
		{0, DiscoveredHosts, Count, "", "Hosts that the last sweep of a subnet has found."},
		{0, SourceUp, Boolean, "", "1 if a broker or a cloud account answers its poller, 0 if not; absent while nobody polls it."},
		{0, SourceDevices, Count, "", "Devices that a broker or a cloud account has."},
		{0, BilledCalls, Count, "", "Calls and metrics in the last hour that the cloud charges for."},
		{0, SensorDrift, Boolean, "setting", "1 while a sensor reports another value than was asked for."},
		{0, SensorUnusual, Boolean, "name", "1 while a value lies far outside the sensor's own history."},
		{0, DeviceProblem, Count, "problem", "Present while a device or a source is in a state that is not known to be healthy: 1 for a warning, 2 if it is critical."},
		{0, PortExposed, Boolean, "port", "1 for each port or range that a cloud opens to everybody, if it serves administration or a database."},
		{0, PortsExposed, Count, "", "How many of those a virtual machine has; absent where that is unknown."},
	}
}
