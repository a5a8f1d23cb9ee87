// Command agentless measures real pollers beside Debian's snmp_exporter and
// blackbox_exporter, on the same targets and at the same time. It then measures simulated sensors
// on mosquitto, beside a bare subscriber. Each part writes a page of the manual.
//
//	make bench-agentless
//	make bench-agentless BENCH='-quick -only sensors'
//
// It needs Linux, root and about twenty minutes. Everything runs in namespaces of its own, and ends
// with it.
package main
