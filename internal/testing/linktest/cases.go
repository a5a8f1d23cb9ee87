package linktest

import "time"

// Case is a link on which terminals and desktops are measured.
type Case struct {
	Link

	Name string
	// Falls is true if the link starts at ten times its rate, and the session is measured after the
	// rate has fallen.
	Falls bool
}

// InitialLink returns the link as it is when a session starts.
func (c Case) InitialLink() Link {
	link := c.Link
	if c.Falls {
		link.Mbit *= 10
	}
	return link
}

// Bad returns the slow and lossy link for which the benchmarks have targets.
func Bad() Link { return Link{RoundTrip: 150 * time.Millisecond, Mbit: 10, Loss: 0.02} }

// Cases returns the bad link and its variations.
func Cases() []Case {
	lossless := Bad()
	lossless.Loss = 0
	thin := Bad()
	thin.Mbit = 1
	far := Bad()
	far.RoundTrip = 600 * time.Millisecond

	return []Case{
		{Name: "bad", Link: Bad()},
		{Name: "lossless", Link: lossless},
		{Name: "thin", Link: thin},
		{Name: "far", Link: far},
		{Name: "falling", Link: thin, Falls: true},
	}
}
