package subnet

import (
	"bufio"
	"compress/gzip"
	_ "embed"
	"strings"

	agentlessv1 "warren/api/warren/agentless/v1"
)

// makers has a line for each block of MAC addresses, in order: its prefix in hexadecimal, a
// tab, and its holder.
//
//go:embed makers.gz
var makers string

// addMakers sets the maker of each host by its MAC address. It decompresses the table once for each
// sweep, so that the table takes no memory in between.
func addMakers(hosts []*agentlessv1.Host) {
	byPrefix := map[string][]*agentlessv1.Host{}
	for _, h := range hosts {
		if digits := strings.ReplaceAll(h.GetMac(), ":", ""); len(digits) == 12 {
			for _, length := range []int{6, 7, 9} { // of large, medium and small blocks
				byPrefix[digits[:length]] = append(byPrefix[digits[:length]], h)
			}
		}
	}
	table, err := gzip.NewReader(strings.NewReader(makers))
	if err != nil || len(byPrefix) == 0 {
		return
	}
	for lines := bufio.NewScanner(table); lines.Scan(); {
		prefix, maker, _ := strings.Cut(lines.Text(), "\t")
		for _, h := range byPrefix[prefix] {
			h.Maker = maker // a smaller block comes after the one that holds it
		}
	}
}
