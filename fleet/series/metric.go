package series

import "slices"

// Metric describes the series that share one name. All metrics are gauges.
type Metric struct {
	// number stands for the name on disk and on the wire. It is 0 for a metric that no machine may
	// report about itself.
	number uint64
	Name   string
	Unit   Unit
	// Label is the name of the label whose value is Sample.LabelValue; empty for a
	// metric with one series.
	Label string
	Help  string
}

// Unit is a metric's unit of measurement.
type Unit string

// The units.
const (
	Count          Unit = ""
	Boolean        Unit = "boolean"
	Ratio          Unit = "ratio"
	Bytes          Unit = "bytes"
	BytesPerSecond Unit = "bytes_per_second"
	PerSecond      Unit = "per_second"
	Seconds        Unit = "seconds"
	Celsius        Unit = "celsius"
)

// The metrics that package metrics measures. Rates are averages since the previous reading.
const (
	CPUUsed         = "warren_cpu_used_ratio"
	CPUIOWait       = "warren_cpu_iowait_ratio"
	CPUSteal        = "warren_cpu_steal_ratio"
	CPUCores        = "warren_cpu_cores"
	Load1           = "warren_load1"
	Load5           = "warren_load5"
	Load15          = "warren_load15"
	MemoryTotal     = "warren_memory_total_bytes"
	MemoryAvailable = "warren_memory_available_bytes"
	MemoryUsed      = "warren_memory_used_ratio"
	SwapTotal       = "warren_swap_total_bytes"
	SwapUsed        = "warren_swap_used_bytes"
	DiskSize        = "warren_disk_size_bytes"
	DiskFree        = "warren_disk_free_bytes"
	DiskUsed        = "warren_disk_used_ratio"
	DiskInodesUsed  = "warren_disk_inodes_used_ratio"
	DiskRead        = "warren_disk_read_bytes_per_second"
	DiskWritten     = "warren_disk_written_bytes_per_second"
	DiskBusy        = "warren_disk_busy_ratio"
	NetworkReceived = "warren_network_received_bytes_per_second"
	NetworkSent     = "warren_network_sent_bytes_per_second"
	NetworkErrors   = "warren_network_errors_per_second"
	TCPConnections  = "warren_tcp_connections"
	Processes       = "warren_processes"
	Threads         = "warren_threads"
	OpenFiles       = "warren_open_files"
	Uptime          = "warren_uptime_seconds"
	Temperature     = "warren_temperature_celsius"
	Time            = "warren_time_seconds"
	MountUnreadable = "warren_mount_unreadable"
	MountReadOnly   = "warren_mount_read_only"
	Omitted         = "warren_series_omitted"
	Settled         = "warren_readings_settled"
)

// The metrics that package inventory collects.
const (
	UpdatesPending         = "warren_updates_pending"
	UpdatesSecurityPending = "warren_updates_security_pending"
	RebootRequired         = "warren_reboot_required"
	ServicesFailed         = "warren_services_failed"
	ServiceFailed          = "warren_service_failed"
	DiskFailing            = "warren_disk_failing"
	UsersLoggedIn          = "warren_users_logged_in"
	LoginsLastHour         = "warren_logins_last_hour"
	LoginsFailedLastHour   = "warren_logins_failed_last_hour"
	AdminNew               = "warren_admin_new"
	ListenerNew            = "warren_listener_new"
	FirewallEnabled        = "warren_firewall_enabled"
	VirusFindings          = "warren_virus_findings"
	VirusSignaturesAge     = "warren_virus_signatures_age_seconds"
	CertificateRemaining   = "warren_certificate_remaining_seconds"
	BackupAge              = "warren_backup_age_seconds"
	PostureScore           = "warren_posture_score_ratio"
	SectionUnreadable      = "warren_inventory_unreadable"
	CertificateUnreadable  = "warren_certificate_unreadable"
	ServiceRemoved         = "warren_service_removed"
	DiskOverheated         = "warren_disk_overheated"
	ArrayDegraded          = "warren_array_degraded"
	UpdatesListsAge        = "warren_updates_lists_age_seconds"
	LoginAfterFailures     = "warren_login_after_failures"
	LoginNewNetwork        = "warren_login_new_network"
	SSHKeyNew              = "warren_ssh_key_new"
	VirusProtection        = "warren_virus_protection_enabled"
)

// The metrics that hold the results of a machine's check jobs.
const (
	CheckStatus = "warren_check_status"
	CheckValue  = "warren_check_value"
)

// The metrics that controllers derive for a machine.
const (
	Up          = "warren_up"
	ClockOffset = "warren_clock_offset_seconds"
)

// machineMetrics describes every metric of machines. A metric's number must never be changed or
// reused.
//
//nolint:gochecknoglobals // never written
var machineMetrics = [...]Metric{
	{1, CPUUsed, Ratio, "", "Share of CPU time spent working, over all cores."},
	{2, CPUIOWait, Ratio, "", "Share of CPU time spent idle while waiting for a disk."},
	{3, CPUSteal, Ratio, "", "Share of CPU time that the hypervisor gave to other guests."},
	{4, CPUCores, Count, "", "Logical processors."},
	{5, Load1, Count, "", "Load average over 1 minute."},
	{6, Load5, Count, "", "Load average over 5 minutes."},
	{7, Load15, Count, "", "Load average over 15 minutes."},
	{8, MemoryTotal, Bytes, "", "Usable memory."},
	{9, MemoryAvailable, Bytes, "", "Memory that programs can get without swapping."},
	{10, MemoryUsed, Ratio, "", "Share of memory that is not available."},
	{11, SwapTotal, Bytes, "", "Swap space."},
	{12, SwapUsed, Bytes, "", "Swap space in use."},
	{13, DiskSize, Bytes, "mount", "Size of the file system."},
	{14, DiskFree, Bytes, "mount", "Space that ordinary users can still fill."},
	{15, DiskUsed, Ratio, "mount", "Share of the file system in use, as df counts it."},
	{16, DiskInodesUsed, Ratio, "mount", "Share of inodes in use."},
	{17, DiskRead, BytesPerSecond, "", "Rate of reading from all disks."},
	{18, DiskWritten, BytesPerSecond, "", "Rate of writing to all disks."},
	{19, DiskBusy, Ratio, "", "Share of time in which the busiest disk had work."},
	{20, NetworkReceived, BytesPerSecond, "", "Rate of incoming traffic."},
	{21, NetworkSent, BytesPerSecond, "", "Rate of outgoing traffic."},
	{22, NetworkErrors, PerSecond, "", "Rate of receive and transmit errors."},
	{23, TCPConnections, Count, "", "Established TCP connections."},
	{24, Processes, Count, "", "Processes."},
	{25, Threads, Count, "", "Threads of all processes."},
	{26, OpenFiles, Count, "", "Open file handles of all processes."},
	{27, Uptime, Seconds, "", "Time since boot."},
	{28, Temperature, Celsius, "", "Reading of the hottest sensor."},
	{29, Time, Seconds, "", "The machine's clock, as Unix time. Controllers store it only as warren_clock_offset_seconds."},
	{30, UpdatesPending, Count, "", "Updates that are waiting to be installed."},
	{31, UpdatesSecurityPending, Count, "", "Security updates that are waiting to be installed."},
	{32, RebootRequired, Boolean, "", "1 if an installed update needs a reboot."},
	{33, ServicesFailed, Count, "", "Services that have failed."},
	{34, ServiceFailed, Boolean, "service", "1 for each service that has failed or keeps restarting."},
	{35, DiskFailing, Boolean, "disk", "1 if SMART reports that the disk is failing."},
	{36, UsersLoggedIn, Count, "", "Users who are logged in."},
	{37, LoginsLastHour, Count, "", "Successful logins in the last hour."},
	{38, LoginsFailedLastHour, Count, "", "Failed logins in the last hour."},
	{39, AdminNew, Boolean, "user", "1 for a day after an account became an administrator."},
	{40, ListenerNew, Boolean, "listener", "1 for a day after a listening port appeared."},
	{41, FirewallEnabled, Boolean, "", "1 if a firewall refuses connections to unused ports."},
	{42, VirusFindings, Count, "", "Findings of the virus scanner."},
	{43, VirusSignaturesAge, Seconds, "", "Age of the virus scanner's signatures."},
	{44, CertificateRemaining, Seconds, "certificate", "Time until the certificate expires; negative afterwards."},
	{45, BackupAge, Seconds, "backup", "Time since the last backup."},
	{46, PostureScore, Ratio, "", "Share of the known posture checks that pass, by weight."},
	{47, CheckStatus, Count, "check", "Exit code of the check's last run; 0 is good."},
	{48, CheckValue, Count, "check", "Value in the first line of the check's output."},
	{49, MountUnreadable, Boolean, "mount", "1 for each mount that hangs or fails; 0 for one that the node has never been allowed to measure."},
	{50, MountReadOnly, Boolean, "mount", "1 for each file system that errors have stopped or made read-only."},
	{51, Omitted, Count, "kind", "How many mounts, certificates or other things are left out, because a metric has too many series."},
	{52, Settled, Boolean, "", "0 while the machine or its node is starting, when a missing series may yet appear."},
	{53, SectionUnreadable, Boolean, "section", "1 for each section of the inventory that fails, hangs or can no longer be read."},
	{54, CertificateUnreadable, Boolean, "certificate", "1 for each watched certificate that is missing or cannot be read."},
	{55, ServiceRemoved, Boolean, "service", "1 for a day after a service that had failed was removed."},
	{56, DiskOverheated, Boolean, "disk", "1 for each disk that is failing only because of its temperature."},
	{57, ArrayDegraded, Boolean, "array", "1 if the md array, btrfs or ZFS pool has lost a disk, or does not work."},
	{58, UpdatesListsAge, Seconds, "", "Time since the package lists that carry security updates were last fetched."},
	{59, LoginAfterFailures, Boolean, "login", "1 for a day after a login that followed many failures."},
	{60, LoginNewNetwork, Boolean, "login", "1 for a day after an administrator's first login from a network."},
	{61, SSHKeyNew, Boolean, "key", "1 for a day after a key appeared in an authorized_keys file."},
	{62, VirusProtection, Boolean, "", "1 if real-time virus protection is on, or ClamAV's daemon runs."},
	{0, Up, Boolean, "", "1 if the machine is online, 0 if it is offline."},
	{0, ClockOffset, Seconds, "", "How far the machine's clock is ahead of the controller's."},
}

// All returns every metric of machines.
func All() []Metric { return slices.Clone(machineMetrics[:]) }

// Lookup returns the metric of machines that has the given full name.
func Lookup(name string) (Metric, bool) {
	if i := indexByName(name); i >= 0 {
		return machineMetrics[i], true
	}
	return Metric{}, false
}

// indexByName returns the index of a metric in machineMetrics, or -1.
func indexByName(name string) int {
	return slices.IndexFunc(machineMetrics[:], func(m Metric) bool { return m.Name == name })
}

// indexByNumber returns the index of a metric in machineMetrics, or -1.
func indexByNumber(number uint64) int {
	if number == 0 {
		return -1
	}
	return slices.IndexFunc(machineMetrics[:], func(m Metric) bool { return m.number == number })
}
