package kind

import (
	"maps"
	"slices"
	"sync"

	"warren/fleet"
)

// maxKey bounds a device's key, in bytes.
const maxKey = 256

// News is how soon a device has to be reported.
type News uint8

// The kinds of news, in rising order.
const (
	// NoNews is of a device that is only repeated.
	NoNews News = iota
	// Values have changed. They are reported within the source's interval.
	Values
	// Urgent is a change of state or inventory, or an event.
	Urgent
	// Gone is of a device that has been removed.
	Gone
	// Left is of one that has been removed and may return. It is read once more.
	Left
)

// Devices are those of one source that has many. A kind says which have news, and the scheduler
// takes that. Its methods may be called from any goroutine, and call nothing.
type Devices struct {
	source string
	limit  int
	// Wake has a value when there is news, and Again when the source should be polled at once.
	Wake, Again chan struct{}

	mu sync.Mutex
	// ids are by key, and keys by ID.
	ids, keys map[string]string
	news      map[string]News
	// refused are keys that found no room, up to limit of them.
	refused map[string]bool
}

func newDevices(source string, limit int) *Devices {
	return &Devices{
		source: source, limit: limit, Wake: make(chan struct{}, 1), Again: make(chan struct{}, 1),
		ids: map[string]string{}, keys: map[string]string{}, news: map[string]News{}, refused: map[string]bool{},
	}
}

// Changed notes news of a device, and adds it if it is new. It returns false, and the kind keeps
// nothing of the device, where the source is full or the key is empty, too long or not text.
func (d *Devices) Changed(key string, news News) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, known := d.ids[key]; !known {
		if len(d.ids) >= d.limit || key == "" || len(key) > maxKey || Text(key) != key {
			if len(d.refused) < d.limit {
				d.refused[key[:min(len(key), maxKey)]] = true
			}
			return false
		}
		id := fleet.DeviceID(d.source, key)
		d.ids[key] = id
		d.keys[id] = key
		d.news[key] = NoNews
		delete(d.refused, key)
		news = Urgent
	}
	if news > d.news[key] {
		d.news[key] = news
		signal(d.Wake)
	}
	return true
}

// Remove takes a device off all lists.
func (d *Devices) Remove(key string) { d.remove(key, Gone) }

// Leave is Remove for a device whose desired settings and events controllers keep for its return.
func (d *Devices) Leave(key string) { d.remove(key, Left) }

func (d *Devices) remove(key string, news News) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.keys, d.ids[key])
	delete(d.ids, key)
	d.news[key] = news
	signal(d.Wake)
}

// PollAgain has the source polled at once, since its connection has come or gone.
func (d *Devices) PollAgain() { signal(d.Again) }

// Take gives the news since the last call, by key.
func (d *Devices) Take() map[string]News {
	d.mu.Lock()
	defer d.mu.Unlock()
	news := d.news
	d.news = map[string]News{}
	return news
}

// Keys are those of all devices, sorted.
func (d *Devices) Keys() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Sorted(maps.Keys(d.ids))
}

// Key is that of the device with an ID.
func (d *Devices) Key(id string) (key string, known bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	key, known = d.keys[id]
	return key, known
}

// Count says how many devices there are, and how many more were refused.
func (d *Devices) Count() (kept, refused int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.ids), len(d.refused)
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
