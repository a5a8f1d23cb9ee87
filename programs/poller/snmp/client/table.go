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

// Walk reads columns side by side, and returns their rows by ascending index. The columns may
// belong to different tables.
func (c *Client) Walk(ctx context.Context, columns ...string) ([]Row, error) {
	t := table{columns: columns, positionByIndex: map[string]int{}}
	err := t.walk(ctx, c)
	slices.SortFunc(t.rows, func(a, b Row) int { return Compare(a.Index, b.Index) })
	return t.rows, err
}

// table collects the rows of one walk.
type table struct {
	columns         []string
	rows            []Row
	positionByIndex map[string]int // maps a row's index to its position in rows
	bytes           int            // of all indexes and values so far
}

// walk reads all columns to their ends. An error in one column ends only that column, and the first
// such error is returned.
func (t *table) walk(ctx context.Context, c *Client) (firstErr error) {
	// For each column that has not ended, open has its number and last has the last OID that it has
	// given. An empty OID marks a column that has just ended.
	open := make([]int, len(t.columns))
	last := slices.Clone(t.columns)
	for i := range open {
		open[i] = i
	}
	for len(open) > 0 {
		values, asked, skip, err := c.ask(ctx, gosnmp.GetBulkRequest, last)
		if err != nil && skip < 0 {
			return err
		}
		firstErr = cmp.Or(firstErr, err)
		if skip >= 0 {
			last[skip] = ""
		}
		for n, pdu := range values {
			if i := n % asked; last[i] != "" {
				last[i], err = t.add(open[i], last[i], pdu)
				firstErr = cmp.Or(firstErr, err)
			}
		}
		for i := asked - 1; i >= 0; i-- {
			if last[i] == "" {
				open = slices.Delete(open, i, i+1)
				last = slices.Delete(last, i, i+1)
			}
		}
	}
	return firstErr
}

// add stores pdu, the successor of the OID last in a column. It returns the OID to go on from, or
// "" if the column has ended. Some agents sort a table wrongly, so an OID is an error only if it
// comes twice or lies before the column.
func (t *table) add(column int, last string, pdu gosnmp.SnmpPDU) (string, error) {
	v := valueOf(pdu)
	index, below := Below(pdu.Name, t.columns[column])
	stuck := !v.Exists() && pdu.Name == last
	pastColumn := !below && Compare(pdu.Name, last) > 0
	if pdu.Type == gosnmp.EndOfMibView || stuck || pastColumn {
		return "", nil
	}
	position, known := t.positionByIndex[index]
	repeated := known && t.rows[position].Cells[column].answered
	if !below || repeated {
		return "", fmt.Errorf("the agent's OIDs do not increase in %s", t.columns[column][1:])
	}
	t.bytes += len(index) + len(v.bytes)
	tooManyRows := !known && len(t.rows) == MaxRows
	if t.bytes > maxBytes || tooManyRows {
		return "", fmt.Errorf("%s is cut off: a table may have %d rows and %d MiB", t.columns[column][1:], MaxRows, maxBytes>>20)
	}
	if !known {
		position = len(t.rows)
		index = strings.Clone(index)
		t.rows = append(t.rows, Row{index, make([]Value, len(t.columns))})
		t.positionByIndex[index] = position
	}
	t.rows[position].Cells[column] = v
	return pdu.Name, nil
}

// Rows reads the rows with the given indexes, in that order. After a timeout it returns only the
// rows that were answered.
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

// Below returns the part of oid that follows root, and whether oid lies below root.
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
