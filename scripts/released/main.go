package main

import (
	"context"
	"fmt"
	"os"

	"warren/internal/releasetest"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: go run ./scripts/released COMMIT")
		os.Exit(2)
	}
	program, err := releasetest.Build(context.Background(), ".", os.Args[1])
	if err != nil {
		fmt.Fprintln(os.Stderr, "released:", err)
		os.Exit(1)
	}
	fmt.Println(program)
}
