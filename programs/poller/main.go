// Old devices have certificates with negative serial numbers, whose expiry still matters.
//go:debug x509negativeserial=1

package main

import (
	"os"
	"runtime"
	"runtime/debug"

	"warren/internal/child"
)

func main() {
	// Long-lived sources take most of the memory, and the garbage collector's default would double
	// that amount. Polls mostly wait, and each further processor costs memory and wake-ups.
	debug.SetGCPercent(40)
	runtime.GOMAXPROCS(min(runtime.GOMAXPROCS(0), 2))

	os.Exit(child.Main(serve))
}
