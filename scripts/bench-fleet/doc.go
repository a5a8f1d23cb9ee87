// Command bench-fleet measures the telemetry program with a simulated fleet, beside
// Debian's Prometheus and VictoriaMetrics, and writes a page of the manual.
//
//	make bench-fleet
//	make bench-fleet BENCH='-devices 100 -out /tmp/fleet.md'
//
// It needs Linux, about four minutes, 2 GB of memory and 1 GB of disk. The page
// that it writes says what is simulated.
package main
