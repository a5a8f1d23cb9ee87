package main

import "warren/fleet/poller/kind"

// kinds are all kinds of sources.
func kinds() []kind.Kind {
	return []kind.Kind{}
}
