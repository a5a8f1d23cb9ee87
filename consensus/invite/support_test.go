package invite_test

import (
	"errors"
	"slices"
	"testing"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/invite"
)

func lasting(m *warrenv1.Invite) {
	m.Lasting = true
	m.Uses = 0
	m.NotAfter = 0
}

func withServices(m *warrenv1.Invite) {
	m.Ownership = warrenv1.Ownership_OWNERSHIP_BYOD
	m.Support = warrenv1.Support_SUPPORT_SERVICES
	m.Services = []string{"intranet:443"}
}

func TestNewerInvites(t *testing.T) {
	inv := opened(t, plain(lasting))
	if err := inv.At(noon.AddDate(50, 0, 0)); err != nil || inv.Spent(1_000_000) || !inv.NotAfter.IsZero() || !inv.Newer() {
		t.Errorf("a lasting invite: %v, %+v", err, inv)
	}
	if inv := opened(t, plain(withServices)); !inv.Newer() || len(inv.Services) != 1 {
		t.Errorf("an invite with services: %+v", inv)
	}
	for name, m := range map[string]*warrenv1.Invite{
		"lasting without approval":   plain(lasting, noApproval),
		"lasting for technicians":    plain(lasting, technicians),
		"lasting for private ones":   plain(lasting, withServices),
		"lasting with an end":        plain(lasting, func(m *warrenv1.Invite) { m.NotAfter = m.NotBefore + 1 }),
		"lasting with uses":          plain(lasting, func(m *warrenv1.Invite) { m.Uses = 1 }),
		"no end, but not lasting":    plain(lasting, func(m *warrenv1.Invite) { m.Lasting = false }),
		"a level for a managed one":  plain(func(m *warrenv1.Invite) { m.Support = warrenv1.Support_SUPPORT_SCREEN }),
		"an unknown level":           plain(withServices, func(m *warrenv1.Invite) { m.Support, m.Services = 4, nil }),
		"services at a lower level":  plain(withServices, func(m *warrenv1.Invite) { m.Support = warrenv1.Support_SUPPORT_SCREEN }),
		"a service without a port":   plain(withServices, func(m *warrenv1.Invite) { m.Services = []string{"intranet"} }),
		"a service with a site":      plain(withServices, func(m *warrenv1.Invite) { m.Services = []string{"printer.paris:80"} }),
		"a service with escape code": plain(withServices, func(m *warrenv1.Invite) { m.Services = []string{"\x1b[2J:443"} }),
	} {
		if _, err := invite.Open(signed(t, m), meshID, book{}); !errors.Is(err, invite.ErrInvalid) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAnInviteKeepsTheSitesOfItsServices(t *testing.T) {
	named := []string{"intranet:443", "printer:80", "printer.paris:80", "printer.lyon-2:80", "printer.paris:631"}
	inv := opened(t, plain(withServices, func(m *warrenv1.Invite) {
		for _, text := range named[1:] {
			s, _ := invite.ParseService(text)
			s.AddTo(m)
		}
	}))
	if got := inv.ServiceNames(); !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(named))) {
		t.Errorf("got %v, want %v", got, named)
	}
}

func TestLastingSecret(t *testing.T) {
	s := invite.LastingSecret(private(boss), inviteID)
	if again := invite.LastingSecret(private(boss), inviteID); s != again {
		t.Error("the secret cannot be made again")
	}
	if s == invite.LastingSecret(private(boss), invite.ID{9}) || s == invite.LastingSecret(invite.Key(secret), inviteID) {
		t.Error("another invite or another key has the same secret")
	}
}
