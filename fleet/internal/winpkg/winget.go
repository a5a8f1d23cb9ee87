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

// Ellipsis ends a cell that winget has truncated. Before version 1.29, winget fits its tables into
// 120 columns, even when it writes to a pipe.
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
	var columnStarts []int // of the current table
	var mainTableEnded bool
	// statedCount is the number of rows according to the sentence below the table, or -1.
	statedCount := -1

	lines := visibleLines(output)
	for i := 0; i < len(lines); i++ {
		line := lines[i]
		// A line above a row of dashes is a table's heading. Find the columns, and skip the dashes.
		if i+2 < len(lines) && isRule(lines[i+1]) {
			columnStarts = findColumns(line, lines[i+2])
			i++
			continue
		}

		// A line that is not a row matters only until the main table has ended. After rows, it may
		// be the sentence with their count. Before any row, it may say that there are none, or be a
		// warning.
		switch p := parseRow(line, columnStarts); {
		case p != nil:
			p.Pinned = mainTableEnded
			programs = append(programs, p)
		case isRule(line):
			return programs, errNotUnderstood // a table has ended before its first row
		case mainTableEnded:
		case len(programs) > 0:
			statedCount = parseCount(line)
			mainTableEnded = statedCount >= 0
		case saysNoneFound(line):
			mainTableEnded = true
		case strings.HasSuffix(strings.TrimRight(line, "'."), Winget): // a warning ends with the source's name
			err = fmt.Errorf("winget cannot use its source; check the machine's network and proxy. It says: %.120s", line)
		}
	}

	isComplete := mainTableEnded && (statedCount < 0 || statedCount == len(programs))
	if err == nil && !isComplete {
		err = errNotUnderstood
	}
	return programs, err
}

// isRule reports whether line is the row of dashes below a table's heading.
func isRule(line string) bool { return len(line) > 10 && strings.Trim(line, "-") == "" }

// findColumns returns the positions at which the columns of a table start. Korean headings contain
// spaces, so a word of the heading counts only if a word of the first row starts at the same
// position.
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

// findWords returns a map from each word's starting position on a terminal to the word's byte
// offset in line. As in winget, East Asian characters take two positions, and characters of
// ambiguous width take one.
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

// parseRow returns the program in a row of the table, or nil if line is not a row. Names and
// versions can contain spaces, so the cells are found by the positions in starts. A fifth column,
// if there is one, names the source.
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

// parseCount returns the number in the sentence below the table, or -1 if line is not that
// sentence. The number begins the sentence, except in Russian, where it ends it.
func parseCount(line string) int {
	match := regexp.MustCompile(`^(\d{1,6}) \D+$|^\D+: (\d{1,6})\.$`).FindStringSubmatch(line)
	if match == nil {
		return -1
	}
	count, _ := strconv.Atoi(match[1] + match[2]) // the pattern has checked it
	return count
}

// saysNoneFound reports whether line is the message NoInstalledPackageFound, by a few words of it
// in each of winget's eleven languages. Only that message distinguishes an empty list from output
// of another kind.
func saysNoneFound(line string) bool {
	phrases := []string{
		"No installed package", "kein installiertes Paket", "Aucun package installé", "encontró ningún paquete", "alcun pacchetto installato",
		"Nenhum pacote instalado", "Не найдены установленные", "パッケージが見つかりません", "패키지를 찾을 수 없", "找不到与输入条件", "未找到符合輸入條件",
	}
	return slices.ContainsFunc(phrases, func(phrase string) bool { return strings.Contains(line, phrase) })
}
