package forwards

import (
	"encoding/json"
	"errors"
	"io/fs"
	"slices"
	"sync"

	warrenv1 "warren/api/warren/v1"
	"warren/node/platform"
)

// record is a kept forward in the state file.
type record struct {
	ID       string `json:"id"`
	UID      int    `json:"uid"`
	Device   string `json:"device"`
	DeviceID string `json:"device_id"`
	Kind     string `json:"kind"`
	UDP      bool   `json:"udp"`
	Bind     string `json:"bind"`
	Port     uint32 `json:"port"`
	Host     string `json:"host"`
	HostPort uint32 `json:"host_port"`
	Reason   string `json:"reason"`
}

func recordOf(f *warrenv1.Forward, uid int) record {
	return record{
		ID: f.GetId(), UID: uid, Device: f.GetDevice(), DeviceID: f.GetDeviceId(), Kind: f.GetKind(), UDP: f.GetUdp(),
		Bind: f.GetBind(), Port: f.GetPort(), Host: f.GetHost(), HostPort: f.GetHostPort(), Reason: f.GetReason(),
	}
}

func (r record) toForward() *warrenv1.Forward {
	return &warrenv1.Forward{
		Id: r.ID, Device: r.Device, DeviceId: r.DeviceID, Kind: r.Kind, Udp: r.UDP,
		Bind: r.Bind, Port: r.Port, Host: r.Host, HostPort: r.HostPort, Reason: r.Reason,
	}
}

// store is the state file of kept forwards.
type store struct {
	path string

	mu      sync.Mutex // also orders the writes
	records []record
}

func (s *store) load() ([]record, error) {
	data, _, err := platform.ReadFile(s.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}

	var records []record
	if err == nil {
		err = json.Unmarshal(data, &records)
	}
	if err != nil {
		return nil, err
	}
	s.records = records
	return records, nil
}

func (s *store) add(records []record) error {
	return s.editRecords(func(all []record) []record { return append(all, records...) })
}

func (s *store) remove(id string) error {
	return s.editRecords(func(all []record) []record {
		return slices.DeleteFunc(all, func(r record) bool { return r.ID == id })
	})
}

// editRecords applies edit to a copy of the records, and saves the result if it differs.
func (s *store) editRecords(edit func([]record) []record) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	next := edit(slices.Clone(s.records))
	if slices.Equal(next, s.records) {
		return nil
	}

	data, err := json.Marshal(next)
	if err == nil {
		err = platform.Overwrite(s.path, data, 0o600)
	}
	if err != nil {
		return err
	}
	s.records = next
	return nil
}
