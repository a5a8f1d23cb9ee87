//go:build linux

// Command lab runs scenarios of real nodes in a small internet of network
// namespaces: kernel TUN, kernel NAT, real processes with state folders of
// their own, driven by the verbs people use.
//
//	make lab              or: go run ./test/lab [-run PATTERN] [-seed N] [-short] [-quick] [-list]
//
//	                 the internet: one bridge, 203.0.113.0/24
//	   ┌─────────┬─────────┬────────────┬──────────────┐
//	  c1        c2        c3          natA            natB      routers: nft masquerade,
//	                                ┌───┴───┐       ┌───┴───┐   drop by default
//	                               t1      d1      d2      d3   192.168.1.0/24, .2.0/24 ...
//
// A scenario may put a part of the internet behind a link with delay, loss and a
// rate limit. The lab carries those packets itself, so the kernel needs no netem.
//
// Each scenario is a file of its own, reads from top to bottom, and ends with one
// line of JSON on standard output: {"id","seed","pass","figures","error"}.
// What happens meanwhile is logged to standard error.
//
// A scenario runs in a process that is the first of its own PID namespace and has
// its own network and its own /run, where its state folders lie. So nothing of
// it can outlive it, however it ends, and no packet of it can leave: there is
// no interface that leads out. The machine's own network is not touched, nor is
// its /etc: each namespace has a hosts file of its own.
//
// It needs root and Linux, and nftables, conntrack, ping and iproute2.
package main
