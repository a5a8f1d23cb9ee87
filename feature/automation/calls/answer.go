package calls

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"strings"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"warren/node/fault"
)

// The default and maximum number of rows in a page, and the highest offset at which a page can
// begin.
const (
	DefaultLimit = 500
	MaxLimit     = 5000
	maxOffset    = 10_000_000
)

// Page selects up to Limit rows of a list, starting at Offset.
type Page struct{ Offset, Limit uint32 }

// Answer carries out a call of the HTTP API. It takes the JSON request, and returns the JSON
// answer. An answer with a list gets the key "nextOffset", which is null on the last page.
func (c Call) Answer(ctx context.Context, services *connect.Client, body []byte) ([]byte, error) {
	var page Page
	var pageKeys map[string]any
	if c.List != "" {
		pageKeys = map[string]any{"limit": &page.Limit, "offset": &page.Offset}
	}
	req, err := c.Decode(body, pageKeys)
	if err != nil {
		return nil, err
	}

	page.Limit = cmp.Or(page.Limit, DefaultLimit)
	answer, rows, more, err := c.Invoke(ctx, services, req, page)
	if err != nil || c.List == "" {
		return answer, err
	}

	// Append the key to the encoded object. The comma is safe, since the object always has its
	// list.
	next := "null"
	if more {
		next = fmt.Sprint(int(page.Offset) + rows)
	}
	return fmt.Appendf(bytes.TrimSuffix(answer, []byte("}")), `,"nextOffset":%s}`, next), nil
}

// Invoke calls the local service, and returns its answer as JSON, including the fields that are
// zero or empty. If the call returns a list, only the given page is kept. Invoke then also returns
// the number of rows on that page, and whether more follow.
func (c Call) Invoke(ctx context.Context, services *connect.Client, req proto.Message, page Page) (answer []byte, rows int, more bool, _ error) {
	if page.Limit > MaxLimit || page.Offset > maxOffset {
		return nil, 0, false, fault.New(fault.Invalid, "a page has at most %d rows, and an offset of at most %d", MaxLimit, maxOffset).Try("a smaller limit, and then nextOffset")
	}
	if err := c.resolveDevices(ctx, services, req.ProtoReflect()); err != nil {
		return nil, 0, false, err
	}

	switch c.paging {
	case byOffset:
		setNumber(req, "offset", page.Offset)
		setNumber(req, "limit", page.Limit)
	case byLimit:
		setNumber(req, "limit", page.Offset+page.Limit+1) // one more row shows whether another page follows
	case wholeList:
	}

	method := c.methodDescriptor()
	res := newMessage(method.Output())
	if err := services.CallUnary(ctx, connect.Spec{StreamType: connect.StreamTypeUnary, Schema: method, Procedure: c.Procedure}, req, res); err != nil {
		return nil, 0, false, err
	}
	if c.List != "" {
		rows, more = c.keepPage(res.ProtoReflect(), page)
	}

	answer, err := encodeAnswer(res)
	return answer, rows, more, err
}

func fieldByJSONName(m protoreflect.Message, name string) protoreflect.FieldDescriptor {
	return m.Descriptor().Fields().ByJSONName(name)
}

func setNumber(m proto.Message, name string, n uint32) {
	m.ProtoReflect().Set(fieldByJSONName(m.ProtoReflect(), name), protoreflect.ValueOfUint32(n))
}

// keepPage cuts the list in an answer down to one page. It returns the number of rows that are
// left, and whether more follow.
func (c Call) keepPage(answer protoreflect.Message, page Page) (rows int, more bool) {
	parent := answer
	name := c.List
	if outer, inner, isNested := strings.Cut(c.List, "."); isNested {
		if !answer.Has(fieldByJSONName(answer, outer)) {
			return 0, false
		}
		parent = answer.Mutable(fieldByJSONName(answer, outer)).Message()
		name = inner
	}
	list := parent.Mutable(fieldByJSONName(parent, name)).List()

	// The service has cut the page itself, so its total shows whether more rows follow. A search
	// that only counts has a total but no rows, and no next page.
	if c.paging == byOffset {
		total := answer.Get(fieldByJSONName(answer, "total")).Uint()
		// Revoked machines are among the rows, but not in the total.
		if revoked := fieldByJSONName(answer, "revoked"); revoked != nil {
			total += answer.Get(revoked).Uint()
		}
		return list.Len(), list.Len() > 0 && uint64(page.Offset)+uint64(list.Len()) < total
	}

	first := min(int(page.Offset), list.Len())
	rows = min(int(page.Limit), list.Len()-first)
	more = first+rows < list.Len()
	for i := range rows {
		list.Set(i, list.Get(first+i))
	}
	list.Truncate(rows)
	return rows, more
}
