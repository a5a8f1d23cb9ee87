package recordings

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"time"

	recordingv1 "warren/api/warren/recording/v1"
	"warren/mesh/identity"
	"warren/node/directory"
	"warren/node/fault"
	"warren/session"
	"warren/session/recording"
)

// searchBudget limits the time spent on one page of a search. List checks it after each recording,
// so a recording that is being searched is finished, and the rest are left for the next page.
const searchBudget = 2 * time.Second

// List implements RecordingService. It returns one page of the recordings that the selector picks.
// If the request has a search text, it returns only the recordings in which that text appears.
func (s service) List(ctx context.Context, req *recordingv1.ListRecordingsRequest) (*recordingv1.ListRecordingsResponse, error) {
	if err := s.requireAdmin(ctx); err != nil {
		return nil, err
	}
	if len(req.GetSearch()) > recording.MaxSearch {
		return nil, fault.New(fault.Invalid, "the text has %d bytes, but a search takes at most %d", len(req.GetSearch()), recording.MaxSearch).Try("a part of it").
			Says(fault.TextTooLong, strconv.Itoa(recording.MaxSearch))
	}

	findReq, err := s.resolveSelector(ctx, req.GetSelector())
	out := &recordingv1.ListRecordingsResponse{}
	if err != nil || findReq == nil {
		return out, err
	}
	findReq.Before = req.GetPage()
	page, err := s.findRecordings(ctx, findReq)
	if err != nil {
		return nil, err
	}

	deadline := time.Now().Add(searchBudget)
	for i, replicas := range page.recordings {
		verified := s.verifyReplicas(replicas)
		if verified.isEmpty() {
			continue
		}
		// Listing also starts a round of key sharing if it finds an admin who lacks a key.
		if len(s.keySharer.adminsWithoutKey(verified)) > 0 {
			s.keySharer.wake()
		}

		description := verified.describe(s.host.Machine.Trust())
		if req.GetSearch() == "" {
			out.Recordings = append(out.Recordings, description)
			continue
		}
		searchRecording(ctx, verified, description, req.GetSearch(), out)
		if time.Now().After(deadline) {
			// Cut the page short, so that the next page continues from here.
			page.recordings = page.recordings[:i+1]
			break
		}
	}

	out.Next = page.nextCursor()
	out.Left = uint32(page.total - len(page.recordings))
	out.Silent = page.silent
	out.KeptDays = page.keptDays
	return out, ctx.Err()
}

// searchRecording adds a recording to out.Recordings if it shows the text. Otherwise, it adds the
// recording to out.Unsearched if it could not be searched in full. It skips desktop recordings.
func searchRecording(ctx context.Context, v *verifiedRecording, description *recordingv1.Recording, text string, out *recordingv1.ListRecordingsResponse) {
	if description.GetKind() == session.DesktopRecording {
		return
	}

	finder := recording.NewSearch(text)
	r, err := openReader(ctx, v)
	if err == nil {
		r.correctDescription(description)
		_, err = r.readChunks(ctx, 0, func(events []recording.Event) bool {
			for _, e := range events {
				if !finder.Add(e) {
					return false
				}
			}
			return true
		})
	}

	// The state in description began as the controllers' claim, and reading may show that it is
	// worse. A Conflict error means that the recording was altered. After any other error,
	// checkPlayable tells the causes apart. If it finds nothing wrong, the recording's chunks could
	// not be fetched. Otherwise the recording cannot be opened at all, and its state stays.
	switch {
	case fault.KindOf(err) == fault.Conflict:
		description.State = stateAltered
	case err != nil && v.checkPlayable() == nil:
		description.State = stateMissing
	}

	description.Matches = finder.Matches()
	switch {
	case len(description.GetMatches()) > 0:
		out.Recordings = append(out.Recordings, description)
	// Finding no match proves nothing if the search did not see the whole session. That is so if
	// reading failed, if chunks are missing, if the recording was cut short, or if a command was
	// sent standard input that was not recorded (OmittedInput).
	case err != nil || description.GetState() == stateMissing || description.GetState() == stateCut || description.GetOmittedInput() > 0:
		out.Unsearched = append(out.Unsearched, description)
	}
}

// resolveSelector turns a selector into a request for the controllers. It returns nil if the
// selector matches nothing.
func (s service) resolveSelector(ctx context.Context, selector []string) (*recordingv1.FindRequest, error) {
	findReq := &recordingv1.FindRequest{}
	var otherWords []string
	for _, word := range selector {
		// All three readings of a word are prepared first, and the switch takes the first that
		// fits: "customer:LABEL", a host without an agent (such as a printer), or one machine. A
		// failed lookup only means that the word is not of that kind. The words that fit none are
		// passed to Devices.Select together after the loop.
		label, isCustomer := strings.CutPrefix(word, "customer:")
		host, _ := s.host.Devices.Host(word)
		device, err := directory.Find(s.host.Machine.Shown(), word) // also finds revoked machines
		switch {
		case isCustomer && label != "":
			code, err := s.host.Records.Customer(ctx, label)
			// A customer who is not found is still accepted if recordings were made for them. code
			// is then empty, so the code is derived from the label. Any other error is returned.
			if err != nil && (fault.KindOf(err) != fault.NotFound || !s.hasRecordings(ctx, identity.CustomerCode(label))) {
				return nil, err
			}
			findReq.Customers = append(findReq.Customers, cmp.Or(code, identity.CustomerCode(label)))
		case host != nil:
			findReq.Hosts = append(findReq.Hosts, host.String())
		case err == nil:
			findReq.Nodes = append(findReq.Nodes, device.ID.String())
		default:
			otherWords = append(otherWords, word)
		}
	}

	if len(otherWords) > 0 {
		devices, err := s.host.Devices.Select(ctx, otherWords)
		if err != nil {
			return nil, err
		}
		for _, d := range devices {
			findReq.Nodes = append(findReq.Nodes, d.ID.String())
		}
	}

	if len(selector) > 0 && len(findReq.GetNodes())+len(findReq.GetCustomers())+len(findReq.GetHosts()) == 0 {
		return nil, nil // an empty request would select all
	}
	return findReq, nil
}

// hasRecordings reports whether any recording was made for a customer, even one who has no machines
// left.
func (s service) hasRecordings(ctx context.Context, customer string) bool {
	p, _ := s.findRecordings(ctx, &recordingv1.FindRequest{Customers: []string{customer}})
	return p.total > 0
}
