//go:build !linux

package outbox

func systemClock() clock { return processClock() }
