//go:build linux

// Command scale measures meshes of 10 to 10,000 machines, and writes
// docs/measured/scale.md. Controllers, the technician's laptop and some devices are real
// processes. The other devices are simulated devices (bench/simdevice), in further
// processes of this program.
//
// The parts are:
//
//	sizes    one mesh that grows from ten real devices to each size of -sizes
//	storms   faults and their deadlines, in that mesh at the size of -storms-at
//	real     -real real devices, beside as many nodes of nebula
//	year     a mesh of the size of -storms-at with a year of renewals in its log
//	decade   a controller with the state of ten simulated years: its start, and a join
//
// Figures of parts that are not run stay on the page; docs/measured/scale.json holds them.
// As root it runs in a network namespace of its own, where it also counts the traffic.
// To keep a mesh of 3,000 up for profiling:
//
//	make bench-scale BENCH='-parts sizes -sizes 3000 -keep -out /tmp/scale.md'
package main
