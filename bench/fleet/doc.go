// Command fleet measures the telemetry program with a simulated fleet, beside
// Debian's Prometheus and VictoriaMetrics; then search; then what monitoring costs
// real devices and how soon it reports. It writes a page of the manual.
//
//	make bench-fleet
//	make bench-fleet BENCH='-devices 100 -out /tmp/fleet.md'
//	make bench-fleet BENCH='-only month'
//	make bench-fleet BENCH='-only primary -devices 3000 -backlog 30'
//
// It needs Linux, a quarter of an hour, 2 GB of memory and 1 GB of disk. The page
// that it writes says what is simulated.
package main
