// Old devices have certificates with negative serial numbers, whose expiry still matters.
//go:debug x509negativeserial=1

package main

import (
	"os"

	"warren/internal/child"
)

func main() { os.Exit(child.Main(serve)) }
