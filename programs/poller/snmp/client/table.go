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

// These are the limits of one walk. maxBytes counts the bytes of all indexes and values.
const (
	MaxRows  = 20_000
	maxBytes = 4 << 20
)

// Row holds the values that share one index. Cells are in the order in which the caller named the
// columns.
type Row struct {
	Index string
	Cells []Value
}

// Walk reads columns side by side, and returns their rows by ascending index. The columns may
// belong to different tables.
func (c *Client) Walk(ctx context.Context, columns ...string) ([]Row, error) {
	t := table{columns: columns, positionByIndex: map[string]int{}}
	err := t.readColumns(ctx, c)
	slices.SortFunc(t.rows, func(a, b Row) int { return Compare(a.Index, b.Index) })
	return t.rows, err
}

// table collects the rows of one walk.
type table struct {
	columns         []string
	rows            []Row
	positionByIndex map[string]int // maps a row's index to its position in rows
	totalBytes      int            // the size of all indexes and values so far
}

// readColumns reads all columns to their ends. An error in one column ends only that column, and
// the first such error is returned.
func (t *table) readColumns(ctx context.Context, c *Client) (firstErr error) {
	// active and cursors are parallel slices, with one element for each column that has not ended.
	// active holds the column's position in t.columns, and cursors holds the last OID that was read
	// from the column. An empty cursor marks a column that has just ended.
	active := make([]int, len(t.columns))
	cursors := slices.Clone(t.columns)
	for i := range active {
		active[i] = i
	}

	for len(active) > 0 {
		values, oidCount, skipIndex, err := c.sendBatch(ctx, gosnmp.GetBulkRequest, cursors)
		if err != nil && skipIndex < 0 {
			return err
		}
		firstErr = cmp.Or(firstErr, err)

		if skipIndex >= 0 {
			cursors[skipIndex] = ""
		}
		for n, pdu := range values {
			if i := n % oidCount; cursors[i] != "" {
				cursors[i], err = t.addValue(active[i], cursors[i], pdu)
				firstErr = cmp.Or(firstErr, err)
			}
		}

		// Drop the columns that have ended.
		for i := oidCount - 1; i >= 0; i-- {
			if cursors[i] == "" {
				active = slices.Delete(active, i, i+1)
				cursors = slices.Delete(cursors, i, i+1)
			}
		}
	}
	return firstErr
}

// addValue stores pdu, which the agent has given as the successor of the OID cursor in a column. It
// returns the column's new cursor, or "" if the column has ended. Some agents sort a table wrongly,
// so an OID is an error only if it comes twice or lies before the column.
func (t *table) addValue(column int, cursor string, pdu gosnmp.SnmpPDU) (string, error) {
	// The column has ended if the agent has no further OIDs, gives the same OID without a value, or
	// has moved past the column.
	v := newValue(pdu)
	index, below := Below(pdu.Name, t.columns[column])
	stuck := !v.Exists() && pdu.Name == cursor
	pastColumn := !below && Compare(pdu.Name, cursor) > 0
	if pdu.Type == gosnmp.EndOfMibView || stuck || pastColumn {
		return "", nil
	}

	position, known := t.positionByIndex[index]
	repeated := known && t.rows[position].Cells[column].answered
	if !below || repeated {
		return "", fmt.Errorf("the agent's OIDs do not increase in %s", t.columns[column][1:])
	}

	t.totalBytes += len(index) + len(v.bytes)
	tooManyRows := !known && len(t.rows) == MaxRows
	if t.totalBytes > maxBytes || tooManyRows {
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

// Rows reads the given columns of the rows with the given indexes, and returns the rows in the
// order of indexes. After a timeout it returns only the rows that the agent has answered.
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
