package main

import (
	"fmt"
	"os"
)

func main() {
	if len(os.Args) < 3 {
		fmt.Fprintln(os.Stderr, "usage: typecheck SYSTEM PATTERN ...")
		os.Exit(2)
	}
	system := os.Args[1]
	findings, err := check(".", system, os.Args[2:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "typecheck:", err)
		os.Exit(1)
	}
	for _, finding := range findings {
		fmt.Printf("FAIL: for %s: %s\n", system, finding)
	}
	if len(findings) > 0 {
		os.Exit(1)
	}
}
