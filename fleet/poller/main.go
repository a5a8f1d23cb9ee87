package main

import (
	"os"

	"warren/internal/child"
)

func main() { os.Exit(child.Main(serve)) }
