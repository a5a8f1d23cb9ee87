package main

import (
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
)

var searchLine = regexp.MustCompile(`BenchmarkSearch/([a-z]+)\S*\s+\d+\s+(\d+) ns/op`)

func measureSearch(ctx context.Context, _ options, p *page) error {
	fmt.Println("measuring search")
	out, err := exec.CommandContext(ctx, "go", "test", "-vet=off", "-run", "^$", "-bench", "^BenchmarkSearch$", "-benchtime", "3s", "./fleet/search").CombinedOutput()
	found := searchLine.FindAllStringSubmatch(string(out), -1)
	if err != nil || found == nil {
		return fmt.Errorf("BenchmarkSearch gave no figures:\n%s", out)
	}
	p.TargetSection("Search", "100,000 simulated devices, searched and counted by `os.version` in memory, as a technician's node does. Fetching their summaries from a controller, joining them to the signed records and printing the list are not measured.")
	for _, m := range found {
		ns, _ := strconv.ParseFloat(m[2], 64)
		p.Under("by "+m[1], "%.1f ms", ns/1e6, 60)
	}
	return nil
}
