package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/gosnmp/gosnmp"
)

// The limits of one walk.
const (
	MaxRows  = 20_000
	maxBytes = 4 << 20
)

// Row holds the values that have one index, in the order in which their columns were named.
type Row struct {
	Index string
	Cells []Value
}

// Walk reads columns side by side, and gives their rows by ascending index. The columns may
// be of different tables.
func (c *Client) Walk(ctx context.Context, columns ...string) ([]Row, error) {
	t := table{columns: columns, places: map[string]int{}}
	err := t.walk(ctx, c)
	slices.SortFunc(t.rows, func(a, b Row) int { return Compare(a.Index, b.Index) })
	return t.rows, err
}

type table struct {
	columns []string
	rows    []Row
	places  map[string]int // in rows, by index
	bytes   int
}

func (t *table) walk(ctx context.Context, c *Client) (broken error) {
	// For each column that has not ended: its number, and the last OID that it has given.
	open, last := make([]int, len(t.columns)), slices.Clone(t.columns)
	for i := range open {
		open[i] = i
	}
	for len(open) > 0 {
		values, asked, gone, err := c.ask(ctx, gosnmp.GetBulkRequest, last)
		if err != nil && gone < 0 {
			return err
		}
		broken = cmp.Or(broken, err)
		if gone >= 0 {
			last[gone] = ""
		}
		for n, pdu := range values {
			if i := n % asked; last[i] != "" {
				last[i], err = t.add(open[i], last[i], pdu)
				broken = cmp.Or(broken, err)
			}
		}
		for i := asked - 1; i >= 0; i-- {
			if last[i] == "" {
				open, last = slices.Delete(open, i, i+1), slices.Delete(last, i, i+1)
			}
		}
	}
	return broken
}

// add takes the successor of last, and gives the OID to go on from; none where the column ends.
// Some agents sort a table wrongly, so only an OID that comes twice or lies before the column
// is an error.
func (t *table) add(column int, last string, pdu gosnmp.SnmpPDU) (string, error) {
	v := valueOf(pdu)
	index, below := Below(pdu.Name, t.columns[column])
	if pdu.Type == gosnmp.EndOfMibView || !v.Exists() && pdu.Name == last || !below && Compare(pdu.Name, last) > 0 {
		return "", nil
	}
	place, known := t.places[index]
	if !below || known && t.rows[place].Cells[column].answered {
		return "", fmt.Errorf("the agent's OIDs do not increase in %s", t.columns[column][1:])
	}
	if t.bytes += len(index) + len(v.bytes); t.bytes > maxBytes || !known && len(t.rows) == MaxRows {
		return "", fmt.Errorf("%s is cut off: a table may have %d rows and %d MiB", t.columns[column][1:], MaxRows, maxBytes>>20)
	}
	if !known {
		place, index = len(t.rows), strings.Clone(index)
		t.rows = append(t.rows, Row{index, make([]Value, len(t.columns))})
		t.places[index] = place
	}
	t.rows[place].Cells[column] = v
	return pdu.Name, nil
}

// Rows reads the rows of these indexes, in that order. After a timeout it gives only those that
// were answered.
func (c *Client) Rows(ctx context.Context, indexes []string, columns ...string) ([]Row, error) {
	oids := make([]string, 0, len(indexes)*len(columns))
	for _, index := range indexes {
		for _, column := range columns {
			oids = append(oids, column+"."+index)
		}
	}
	values, err := c.Get(ctx, oids...)
	var rows []Row
	for i, index := range indexes {
		if cells := values[i*len(columns):][:len(columns)]; !errors.Is(err, ErrTimeout) || cells[len(cells)-1].answered {
			rows = append(rows, Row{index, cells})
		}
	}
	return rows, err
}

// Below gives what follows root in oid.
func Below(oid, root string) (index string, ok bool) {
	if len(oid) > len(root)+1 && oid[len(root)] == '.' && oid[:len(root)] == root {
		return oid[len(root)+1:], true
	}
	return "", false
}

// Compare orders OIDs, or indexes, by their numbers.
func Compare(a, b string) int {
	for a != "" || b != "" {
		var x, y string
		x, a, _ = strings.Cut(a, ".")
		y, b, _ = strings.Cut(b, ".")
		if order := cmp.Or(cmp.Compare(len(x), len(y)), cmp.Compare(x, y)); order != 0 {
			return order
		}
	}
	return 0
}
