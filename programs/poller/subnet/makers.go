package subnet

import (
	"bufio"
	"compress/gzip"
	_ "embed"
	"strings"

	agentlessv1 "warren/api/warren/agentless/v1"
)

// makersGzip is a compressed table with a line for each block of MAC addresses, sorted by prefix. A
// line has the block's prefix in hexadecimal, a tab, and the name of the block's holder.
//
//go:embed makers.gz
var makersGzip string

// addMakers sets the maker of each host from its MAC address. It decompresses the table anew for
// each sweep, so that the table takes no memory between sweeps.
func addMakers(hosts []*agentlessv1.Host) {
	byPrefix := map[string][]*agentlessv1.Host{}
	for _, h := range hosts {
		if digits := strings.ReplaceAll(h.GetMac(), ":", ""); len(digits) == 12 {
			for _, length := range []int{6, 7, 9} { // the prefixes of large, medium and small blocks
				byPrefix[digits[:length]] = append(byPrefix[digits[:length]], h)
			}
		}
	}

	table, err := gzip.NewReader(strings.NewReader(makersGzip))
	if err != nil || len(byPrefix) == 0 {
		return
	}

	for lines := bufio.NewScanner(table); lines.Scan(); {
		prefix, maker, _ := strings.Cut(lines.Text(), "\t")
		for _, h := range byPrefix[prefix] {
			h.Maker = maker // A smaller block comes after the larger block that contains it, and so wins.
		}
	}
}
