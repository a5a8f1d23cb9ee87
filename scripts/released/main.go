package main

import (
	"context"
	"fmt"
	"os"

	"warren/internal/testing/releasetest"
)

func main() {
	commit := releasetest.Previous
	if len(os.Args) > 1 {
		commit = os.Args[1]
	}
	program, err := releasetest.Build(context.Background(), ".", commit)
	if err != nil {
		fmt.Fprintln(os.Stderr, "released:", err)
		os.Exit(1)
	}
	fmt.Println(program)
}
