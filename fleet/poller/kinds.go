package main

import (
	"warren/fleet/poller/kind"
	"warren/fleet/poller/ping"
	"warren/fleet/poller/tcp"
	"warren/fleet/poller/web"
)

// kinds are all kinds of sources.
func kinds() []kind.Kind {
	return []kind.Kind{
		ping.Kind(),
		tcp.Kind(),
		web.Kind(),
	}
}
