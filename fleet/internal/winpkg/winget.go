package winpkg

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/mattn/go-runewidth"

	fleetv1 "warren/api/warren/fleet/v1"
)

// Ellipsis ends a cell that winget has cut. Before version 1.29 it fits its tables into 120
// columns, also where it writes to a pipe.
const Ellipsis = "…"

var errNotUnderstood = errors.New("winget's list is incomplete or not understood; run winget upgrade on the machine, and update winget or warren")

// ParseWinget reads the output of "winget upgrade --source winget". ReportListResult in winget's
// WorkflowBase.cpp prints, in this order:
//
//	warnings about the source
//	a table and a sentence that counts the rows of all tables, or a sentence that there is none
//	a sentence and a second table, of the programs that are upgraded only by name
//	sentences that count the programs with a pin or an unknown version
//
// The programs of the second table are returned as pinned.
func ParseWinget(output string) (programs []*fleetv1.OutdatedProgram, err error) {
	var starts []int // the columns of the current table
	var mainTableEnded bool
	announced := -1

	lines := visibleLines(output)
	for i := 0; i < len(lines); i++ {
		line := lines[i]
		if i+2 < len(lines) && isRule(lines[i+1]) {
			starts = findColumns(line, lines[i+2])
			i++
			continue
		}

		switch p := parseRow(line, starts); {
		case p != nil:
			p.Pinned = mainTableEnded
			programs = append(programs, p)
		case isRule(line):
			return programs, errNotUnderstood // a table has ended before its first row
		case mainTableEnded:
		case len(programs) > 0:
			announced = parseCount(line)
			mainTableEnded = announced >= 0
		case saysNoneFound(line):
			mainTableEnded = true
		case strings.HasSuffix(strings.TrimRight(line, "'."), Winget): // a warning ends with the source's name
			err = fmt.Errorf("winget cannot use its source; check the machine's network and proxy. It says: %.120s", line)
		}
	}

	isComplete := mainTableEnded && (announced < 0 || announced == len(programs))
	if err == nil && !isComplete {
		err = errNotUnderstood
	}
	return programs, err
}

// isRule recognises the line below a table's heading.
func isRule(line string) bool { return len(line) > 10 && strings.Trim(line, "-") == "" }

// findColumns returns the positions at which the columns of a table start. Korean headings have
// spaces in them, so a word of the heading counts only if one starts below it too.
func findColumns(heading, firstRow string) (starts []int) {
	below := findWords(firstRow)
	for position := range findWords(heading) {
		if _, found := below[position]; found {
			starts = append(starts, position)
		}
	}
	slices.Sort(starts)
	return starts
}

// findWords maps the position at which each word of a line starts on a terminal to its offset in
// bytes. As in winget, East Asian characters take two positions, and ambiguous ones take one.
func findWords(line string) map[int]int {
	ruler := runewidth.Condition{StrictEmojiNeutral: true}
	offsets := map[int]int{}
	position := 0
	previous := ' '
	for offset, r := range line {
		if previous == ' ' && r != ' ' {
			offsets[position] = offset
		}
		position += ruler.RuneWidth(r)
		previous = r
	}
	return offsets
}

// parseRow returns nil for a line that is no row of the table. Names and versions can have spaces,
// so the cells are found by their positions. A fifth column would name the source.
func parseRow(line string, starts []int) *fleetv1.OutdatedProgram {
	if len(starts) != 4 && len(starts) != 5 {
		return nil
	}

	offsets := findWords(line)
	cells := make([]string, len(starts))
	for i, start := range slices.Backward(starts) {
		offset, found := offsets[start]
		if !found {
			return nil
		}
		cells[i] = strings.TrimSpace(line[offset:])
		line = line[:offset]
	}

	isID := strings.ContainsAny(cells[1], "."+Ellipsis) && !strings.Contains(cells[1], " ")
	if !isID {
		return nil
	}
	return &fleetv1.OutdatedProgram{Manager: Winget, Name: cells[0], Id: cells[1], Installed: cells[2], Available: cells[3]}
}

// parseCount returns the number of the sentence below the table, or -1. It comes first, but last in Russian.
func parseCount(line string) int {
	match := regexp.MustCompile(`^(\d{1,6}) \D+$|^\D+: (\d{1,6})\.$`).FindStringSubmatch(line)
	if match == nil {
		return -1
	}
	count, _ := strconv.Atoi(match[1] + match[2]) // the pattern has checked it
	return count
}

// saysNoneFound recognises the message NoInstalledPackageFound, by a few words of it in each of
// winget's eleven languages. Nothing else tells an empty list from an output of another kind.
func saysNoneFound(line string) bool {
	phrases := []string{
		"No installed package", "kein installiertes Paket", "Aucun package installé", "encontró ningún paquete", "alcun pacchetto installato",
		"Nenhum pacote instalado", "Не найдены установленные", "パッケージが見つかりません", "패키지를 찾을 수 없", "找不到与输入条件", "未找到符合輸入條件",
	}
	return slices.ContainsFunc(phrases, func(phrase string) bool { return strings.Contains(line, phrase) })
}
