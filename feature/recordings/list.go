package recordings

import (
	"cmp"
	"context"
	"strings"
	"time"

	recordingv1 "warren/api/warren/recording/v1"
	"warren/mesh/identity"
	"warren/node/directory"
	"warren/node/fault"
	"warren/session"
	"warren/session/recording"
)

// searchTime is how long one page of a search goes on to further recordings.
const searchTime = 2 * time.Second

// List implements RecordingService.
func (s service) List(ctx context.Context, req *recordingv1.ListRecordingsRequest) (*recordingv1.ListRecordingsResponse, error) {
	if err := s.admit(ctx); err != nil {
		return nil, err
	}
	if len(req.GetSearch()) > recording.MaxSearch {
		return nil, fault.New(fault.Invalid, "the text has %d bytes, but a search takes at most %d", len(req.GetSearch()), recording.MaxSearch).Try("a part of it")
	}
	ask, err := s.selected(ctx, req.GetSelector())
	out := &recordingv1.ListRecordingsResponse{}
	if err != nil || ask == nil {
		return out, err
	}
	ask.Before = req.GetPage()
	p, err := s.find(ctx, ask)
	if err != nil {
		return nil, err
	}
	deadline := time.Now().Add(searchTime)
	for i, copies := range p.recordings {
		v := s.verify(copies)
		if v.isEmpty() {
			continue
		}
		if len(s.keys.lacking(v)) > 0 {
			s.keys.wake()
		}
		described := v.describe(s.host.Machine.Trust())
		if req.GetSearch() == "" {
			out.Recordings = append(out.Recordings, described)
			continue
		}
		search(ctx, v, described, req.GetSearch(), out)
		if time.Now().After(deadline) {
			p.recordings = p.recordings[:i+1]
			break
		}
	}
	out.Next = p.next()
	out.Left = uint32(p.total - len(p.recordings))
	out.Silent = p.silent
	out.KeptDays = p.keptDays
	return out, ctx.Err()
}

// search adds a recording to out if it shows the text, and also if it cannot be searched in full.
func search(ctx context.Context, v *verified, described *recordingv1.Recording, text string, out *recordingv1.ListRecordingsResponse) {
	if described.GetKind() == session.DesktopRecording {
		return
	}
	finder := recording.NewSearch(text)
	r, err := openReader(ctx, v)
	if err == nil {
		r.correct(described)
		_, err = r.read(ctx, 0, func(events []recording.Event) bool {
			for _, e := range events {
				if !finder.Add(e) {
					return false
				}
			}
			return true
		})
	}
	switch {
	case fault.KindOf(err) == fault.Conflict:
		described.State = altered
	case err != nil && v.unplayable() == nil:
		described.State = missing
	}
	described.Matches = finder.Matches()
	switch {
	case len(described.GetMatches()) > 0:
		out.Recordings = append(out.Recordings, described)
	case err != nil || described.GetState() == missing || described.GetState() == cut || described.GetOmittedInput() > 0:
		out.Unsearched = append(out.Unsearched, described)
	}
}

// selected turns a selector into a request for the controllers. It is nil where nothing is selected.
func (s service) selected(ctx context.Context, selector []string) (*recordingv1.FindRequest, error) {
	ask := &recordingv1.FindRequest{}
	var others []string
	for _, word := range selector {
		label, isCustomer := strings.CutPrefix(word, "customer:")
		host, _ := s.host.Devices.Host(word)
		device, err := directory.Find(s.host.Machine.Shown(), word) // it finds revoked machines too
		switch {
		case isCustomer && label != "":
			code, err := s.host.Records.Customer(ctx, label)
			if err != nil && (fault.KindOf(err) != fault.NotFound || !s.hasRecordings(ctx, identity.CustomerCode(label))) {
				return nil, err
			}
			ask.Customers = append(ask.Customers, cmp.Or(code, identity.CustomerCode(label)))
		case host != nil:
			ask.Hosts = append(ask.Hosts, host.String())
		case err == nil:
			ask.Nodes = append(ask.Nodes, device.ID.String())
		default:
			others = append(others, word)
		}
	}
	if len(others) > 0 {
		devices, err := s.host.Devices.Select(ctx, others)
		if err != nil {
			return nil, err
		}
		for _, d := range devices {
			ask.Nodes = append(ask.Nodes, d.ID.String())
		}
	}
	if len(selector) > 0 && len(ask.GetNodes())+len(ask.GetCustomers())+len(ask.GetHosts()) == 0 {
		return nil, nil // an empty request would select all
	}
	return ask, nil
}

// hasRecordings reports whether recordings were made for a customer, who may have no machines any more.
func (s service) hasRecordings(ctx context.Context, customer string) bool {
	p, _ := s.find(ctx, &recordingv1.FindRequest{Customers: []string{customer}})
	return p.total > 0
}
