package book

import (
	"iter"
	"slices"
	"sync"

	registerv1 "warren/api/warren/register/v1"
	"warren/consensus/policy"
	"warren/consensus/rows"
)

// Book holds the rows that one person, its reader, may read. Its methods may be called from any
// goroutine.
type Book struct {
	*contents
	// Freshness says how current the rows are. Every API response that is made from the Book
	// includes it.
	Freshness *registerv1.Freshness
}

// contents is the part of a Book that does not depend on its freshness. Books that are made of the
// same rows, devices and rights share it.
type contents struct {
	Rights policy.RegisterRights

	signed rows.Set
	tables map[string]Table
	rows   []Row
	// indexByID maps a row's ID to its index in rows. If a typed row stands for a device, the
	// device's automaticID maps to that row too, so that earlier links to the automatic component
	// stay valid.
	indexByID map[ID]int32
	// indexByDevice maps a device's ID to the index of its component in rows.
	indexByDevice map[string]int32
	// backlinks returns the links to each row, by the row's ID. They are found on first use.
	backlinks func() map[ID][]Backlink
	// nameHashes returns one element for each element of rows. They are computed on first use.
	nameHashes func() []nameHashes
}

// Backlink is an incoming link: Row is the row that has the link, and Key names the field that
// holds it.
type Backlink struct {
	Row *Row
	Key string
}

// New makes the Book of a person with the given rights. It leaves out the rows and devices that the
// person may not read.
func New(signed rows.Set, devices []*registerv1.Facts, rights policy.RegisterRights) *Book {
	return NewWithJoins(signed, devices, rights, nil)
}

// NewWithJoins is like New, and also shows a shipped loan as received once a machine has joined
// with the loan's invite. findJoin may be nil.
func NewWithJoins(signed rows.Set, devices []*registerv1.Facts, rights policy.RegisterRights, findJoin JoinLookup) *Book {
	c := &contents{Rights: rights, signed: signed, tables: map[string]Table{}, indexByDevice: map[string]int32{}}
	for _, name := range TableNames() {
		c.tables[name], _ = TableOf(name)
	}

	capacity := len(devices)
	for range signed.All() {
		capacity++
	}
	c.rows = make([]Row, 0, capacity)
	c.indexByID = make(map[ID]int32, capacity)
	for id, history := range signed.All() {
		if newest := history[0]; !newest.Removed() && rights.Read.Has(newest.Customer) {
			c.indexByID[id] = int32(len(c.rows))
			c.rows = append(c.rows, RowOf(id, newest))
		}
	}

	readableDevices := slices.DeleteFunc(slices.Clone(devices), func(d *registerv1.Facts) bool { return !rights.Read.Has(d.GetCustomer()) })
	lentByDevice := c.receiveLoans(findJoin)
	c.addDevices(readableDevices, lentByDevice)

	b := &Book{contents: c}
	c.backlinks = sync.OnceValue(b.findBacklinks)
	c.nameHashes = sync.OnceValue(b.hashAllNames)
	return b
}

// addDevices gives each device a component that belongs to the device's customer. It chooses the
// first of these components that does not stand for another device yet:
//
//  1. the component that was lent, if the device joined with a loan's invite;
//  2. the component whose device field names the device, or else the row with its automaticID;
//  3. the only component with the device's serial number, unless two devices report that number;
//  4. a new automatic component.
//
// lentByDevice maps a device's ID to the index of the lent component in c.rows. addDevices
// overwrites the elements of devices.
func (c *contents) addDevices(devices []*registerv1.Facts, lentByDevice map[string]int32) {
	// A key is a device's ID or a serial number, within one customer.
	type key struct{ customer, value string }
	// serialGroup counts the devices, and lists the components, that share one serial number.
	type serialGroup struct {
		devices int
		rows    []int32
	}

	byDeviceField := map[key]int32{}
	bySerial := map[key]*serialGroup{}
	for _, d := range devices {
		if k := (key{d.GetCustomer(), SerialKey(d.GetSerial())}); k.value != "" {
			if bySerial[k] == nil {
				bySerial[k] = &serialGroup{}
			}
			bySerial[k].devices++
		}
	}

	// Index the typed components by the device that they name, and by their serial number.
	for i := range c.rows {
		if r := &c.rows[i]; r.Table == Components {
			if device := r.Get("device"); device != "" {
				byDeviceField[key{r.Customer, device}] = int32(i)
			}
			if len(bySerial) == 0 {
				continue
			}
			if group := bySerial[key{r.Customer, Fold(r.Get("serial"))}]; group != nil {
				group.rows = append(group.rows, int32(i))
			}
		}
	}

	// Apply the rules in order. Each step leaves the unmatched devices to the next.
	devices = c.attachEach(devices, func(d *registerv1.Facts) (int32, bool) {
		i, found := lentByDevice[d.GetDevice()]
		return i, found
	})
	devices = c.attachEach(devices, func(d *registerv1.Facts) (int32, bool) {
		i, found := byDeviceField[key{d.GetCustomer(), d.GetDevice()}]
		if !found {
			i, found = c.indexByID[automaticID(d)]
		}
		return i, found
	})

	for _, d := range devices {
		group := bySerial[key{d.GetCustomer(), SerialKey(d.GetSerial())}]
		isUnique := group != nil && group.devices == 1 && len(group.rows) == 1
		if isUnique && c.rows[group.rows[0]].Facts == nil {
			c.attachDevice(group.rows[0], d)
		} else {
			c.addAutomatic(d)
		}
	}
}

// attachEach attaches each device to the row whose index find returns, unless that row stands for
// another device. It returns the unmatched devices, and reuses the array of devices for them.
func (c *contents) attachEach(devices []*registerv1.Facts, find func(*registerv1.Facts) (index int32, found bool)) []*registerv1.Facts {
	unmatched := devices[:0]
	for _, d := range devices {
		if i, found := find(d); found && c.rows[i].Facts == nil {
			c.attachDevice(i, d)
		} else {
			unmatched = append(unmatched, d)
		}
	}
	return unmatched
}

// attachDevice makes the typed row at index i stand for the device d.
func (c *contents) attachDevice(i int32, d *registerv1.Facts) {
	c.rows[i].Facts = d
	c.indexByDevice[d.GetDevice()] = i
	if _, taken := c.indexByID[automaticID(d)]; !taken {
		c.indexByID[automaticID(d)] = i
	}
}

// addAutomatic appends the automatic component of d. It adds nothing if a signed row has that
// component's ID, because such a row has been attached to another device.
func (c *contents) addAutomatic(d *registerv1.Facts) {
	r := AutomaticRow(d)
	if history := c.signed.History(r.ID); len(history) > 0 {
		if !history[0].Removed() {
			return
		}
		// The component was written and then removed. A later write must build on that revision.
		r.Revision = history[0].Revision
	}

	i := int32(len(c.rows))
	c.indexByID[r.ID] = i
	c.indexByDevice[d.GetDevice()] = i
	c.rows = append(c.rows, r)
}

// Table returns the description of the table with exactly this name. A table that only a newer
// version of warren knows has no fields.
func (b *Book) Table(name string) Table { return b.tables[name] }

// Rows returns the rows of a table, or all rows if table is "". Their order is fixed, and has no
// meaning.
func (b *Book) Rows(table string) iter.Seq[*Row] {
	return func(yield func(*Row) bool) {
		for i := range b.rows {
			if r := &b.rows[i]; (table == "" || r.Table == table) && !yield(r) {
				return
			}
		}
	}
}

// Row returns the row with an ID, or nil if there is no such row or the reader may not see it.
func (b *Book) Row(id ID) *Row {
	if i, ok := b.indexByID[id]; ok {
		return &b.rows[i]
	}
	return nil
}

// ComponentOfDevice returns the component that stands for a device, or nil.
func (b *Book) ComponentOfDevice(deviceID string) *Row {
	if i, ok := b.indexByDevice[deviceID]; ok {
		return &b.rows[i]
	}
	return nil
}

// MayLink reports whether a customer's row may link to target. The target has to belong to the same
// customer or to the provider.
func MayLink(customer string, target *Row) bool {
	return target.Customer == customer || target.Customer == ""
}

// Linked returns the rows that a field of r links to, without those that are removed or hidden.
func (b *Book) Linked(r *Row, key string) (linked []*Row) {
	for _, id := range r.IDs(key) {
		if target := b.Row(id); target != nil && MayLink(r.Customer, target) {
			linked = append(linked, target)
		}
	}
	return linked
}

// FirstLinked returns the first row that Linked returns, or nil.
func (b *Book) FirstLinked(r *Row, key string) *Row {
	if all := b.Linked(r, key); len(all) > 0 {
		return all[0]
	}
	return nil
}

// Backlinks returns the links to a row. The caller must not change the slice.
func (b *Book) Backlinks(target *Row) []Backlink { return b.backlinks()[target.ID] }

func (b *Book) findBacklinks() map[ID][]Backlink {
	byTarget := map[ID][]Backlink{}
	for r := range b.Rows("") {
		for key, target := range b.Links(r) {
			byTarget[target.ID] = append(byTarget[target.ID], Backlink{r, key})
		}
	}
	return byTarget
}

// Links returns every row that r links to, each with the key of the field that holds the link.
func (b *Book) Links(r *Row) iter.Seq2[string, *Row] {
	return func(yield func(string, *Row) bool) {
		for key, text := range r.All() {
			if !startsWithID(text) { // quicker than looking the field up
				continue
			}
			if f, _ := b.tables[r.Table].Field(key); !f.IsLink() {
				continue
			}
			for _, id := range parseIDs(text) {
				if target := b.Row(id); target != nil && MayLink(r.Customer, target) && !yield(key, target) {
					return
				}
			}
		}
	}
}

// startsWithID reports whether text begins with the ID of a row, as the value of a link field does.
func startsWithID(text string) bool {
	const idLength = len("r0123456789abcdef")
	_, ok := ParseID(text[:min(len(text), idLength)])
	return ok
}

// History returns the versions of a row that are still kept, the newest first. The row may have
// been removed.
func (b *Book) History(id ID) (versions []Row) {
	for _, v := range b.signed.History(id) {
		if b.Rights.Read.Has(v.Customer) {
			versions = append(versions, RowOf(id, v))
		}
	}
	return versions
}

// Histories returns the signed versions of each row that the reader may see, the newest first. It
// includes removed rows.
func (b *Book) Histories() iter.Seq2[ID, []rows.Version] {
	return func(yield func(ID, []rows.Version) bool) {
		for id, history := range b.signed.All() {
			if b.Rights.Read.Has(history[0].Customer) && !yield(id, history) {
				return
			}
		}
	}
}
