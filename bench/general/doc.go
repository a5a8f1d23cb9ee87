// Command general measures warren beside OpenSSH and wireguard-go, in one run,
// and writes docs/measured/general.md, or with -sessions docs/measured/sessions.md.
// With -gateways it measures beside tailscaled, for docs/measured/gateways.md,
// with -jobs beside ssh and Ansible, for docs/measured/jobs.md, with -register
// beside SQLite, for docs/measured/register.md, and with -backups beside plain
// restic, -vulnerabilities beside debsecan and -api beside warren devices, for
// their pages in docs/measured.
//
//	make bench            or: go run ./bench/general [-only PATTERN] [-runs N] [-reps N] [-idle D] [-out FILE]
//	make bench BENCH='-only "demo|idle"'     the memory and CPU time of an idle device alone
//	make bench-sessions BENCH='-only forward -quick'     one step, small
//
//	steps -> rows -> a table above the text of method*.md
//	  |-- warren demo and an sshd on loopback: commands, joining, idling
//	  |-- test/lab -bench, as root: namespaces with kernel TUN, whole nodes,
//	  |     wireguard-go and sshd in namespaces of their own
//	  `-- go test: three controllers as processes, plan.For
//
// Where two are compared their runs alternate, so that what else the machine
// does falls on both alike; medians are compared, not means. A step that fails
// or is over its time leaves rows that say "not measured" and why; the others
// go on. Everything runs in one folder, on a disk, which is gone in the end.
//
// It measures one machine talking to itself: latencies and CPU time are
// comparable between the two, throughput over a real network is not shown.
package main
