package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	browserv1 "warren/api/warren/browser/v1"
	"warren/feature/browsers/assist"
	"warren/node/client"
	"warren/node/fault"
)

type roomJSON struct {
	ID string `json:"id"`
	// State is `waiting`, `open` or `ended`.
	State          string `json:"state"`
	Link           string `json:"link"`
	TechnicianLink string `json:"technician_link"`
	Reason         string `json:"reason"`
	Expires        string `json:"expires"`
	Guest          string `json:"guest"`
	// Ending says why it has ended: `guest`, `technician`, `admin`, `expired`, `away`, `too-long` or
	// `withdrawn`.
	Ending string `json:"ending"`
	// Device is null, or has those keys that the guest has sent.
	Device *browserv1.ReportedDevice `json:"device"`
	Row    string                    `json:"row"`
}

func roomJSONOf(r *browserv1.Room) roomJSON {
	return roomJSON{
		ID: r.GetId(), State: r.GetState(), Link: r.GetLink(), TechnicianLink: r.GetTechnicianLink(), Reason: r.GetReason(),
		Expires: fine(millis(r.GetExpires())), Guest: r.GetGuest(), Ending: r.GetEnding(), Device: r.GetDevice(), Row: r.GetRow(),
	}
}

func newAssist(a *app) *cobra.Command {
	wait := span(assist.DefaultWait)
	var reason string
	var noOpen bool
	cmd := &cobra.Command{
		Use:   "assist",
		Short: "See the screen of somebody who has only a browser",
		Long: `Make a link with four words, and open your own page for it. The guest opens the
link and shares a screen, or a phone's camera. You can point, chat and exchange
files, but you cannot control their computer.

The link admits one guest. warren sessions lists and ends it. This machine needs
a public name first: see warren console publish.`,
		Example: "  warren assist\n  warren assist --for 1h --reason 'printer setup'",
		Args:    noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			if time.Duration(wait) < time.Second {
				return fault.New(fault.Invalid, "a link has to wait for at least a second").Try("--for 15m")
			}
			room, err := c.Assist.Create(ctx, &browserv1.CreateRoomRequest{WaitMs: time.Duration(wait).Milliseconds(), Reason: reason})
			if err != nil {
				return err
			}
			if a.json {
				// JSON of assist: The command prints this and exits, while the node lets the link wait.
				return a.printJSON(roomJSONOf(room))
			}
			if _, err := fmt.Fprintln(a.out, room.GetLink()); err != nil {
				return err
			}
			site, words, _ := strings.Cut(room.GetLink(), "/#")
			a.say("Send that link, or have the guest open %s and type: %s", site, strings.ReplaceAll(words, "-", " "))
			a.say("It waits until %s. To end it: warren sessions kill %s", clock(millis(room.GetExpires())), short(room.GetId()))
			a.say("\nThis page is for you alone:\n%s", room.GetTechnicianLink())
			if noOpen || !hasDisplay() {
				return nil
			}
			return a.browse(ctx, room.GetTechnicianLink(), "page", "assist")
		}),
	}
	cmd.Flags().Var(&wait, "for", "how long the link waits for the guest, up to 24h")
	cmd.Flags().Lookup("for").DefValue = "15m"
	cmd.Flags().StringVar(&reason, "reason", "", "why, for the audit log; a ticket's ID in it adds the session to that ticket")
	cmd.Flags().BoolVar(&noOpen, "no-open", false, "only print the links")
	cmd.AddCommand(newAssistList(a), newAssistSave(a))
	return cmd
}

func newAssistList(a *app) *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List links and guests since the node started",
		Long:    "List links and guests since the node started, with the devices that guests have\nreported. For earlier sessions, see warren audit.",
		Example: "  warren assist list",
		Args:    noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			list, err := c.Assist.List(ctx, &browserv1.ListRoomsRequest{})
			if err != nil {
				return err
			}
			if a.json {
				// JSON of assist list.
				return a.printJSON(nonNil(mapped(list.GetRooms(), roomJSONOf)))
			}
			if len(list.GetRooms()) == 0 {
				a.say("There is no link yet. warren assist makes one.")
				return nil
			}
			return a.table([]string{"ID", "STATE", "SINCE", "WORDS", "GUEST", "DEVICE", "SAVED AS", "REASON"}, mapped(list.GetRooms(), func(r *browserv1.Room) []string {
				_, words, _ := strings.Cut(r.GetLink(), "#")
				device := strings.TrimSpace(r.GetDevice().GetKind() + " " + r.GetDevice().GetModel())
				return []string{short(r.GetId()), r.GetState(), clock(millis(r.GetCreated())), dash(words), dash(r.GetGuest()), dash(device), dash(r.GetRow()), dash(r.GetReason())}
			}))
		}),
	}
}

func newAssistSave(a *app) *cobra.Command {
	var request browserv1.SaveDeviceRequest
	cmd := &cobra.Command{
		Use:   "save ID",
		Short: "Save a guest's phone or tablet in the register",
		Long: `Save what a guest's browser has reported about its device as a component of the
register. If the device is a gateway's WireGuard client, or has a row already,
name that with --row, so that it stays one device.`,
		Example: "  warren assist save 1a2b3c4d --holder zofia@example.com\n  warren assist save 1a2b3c4d --holder zofia@example.com --row zofias-phone",
		Args:    exactArgs("ID"),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			request.Id = args[0]
			saved, err := c.Assist.SaveDevice(ctx, &request)
			if err != nil {
				return err
			}
			if a.json {
				// JSON of assist save.
				return a.printJSON(map[string]string{"row": saved.GetRow(), "name": saved.GetName()})
			}
			a.say("Saved %q. To see it: warren register show components %s", saved.GetName(), saved.GetRow())
			return nil
		}),
	}
	cmd.Flags().StringVar(&request.Holder, "holder", "", "the person of the register who has the device")
	cmd.Flags().StringVar(&request.Row, "row", "", "the WireGuard client or other component that the device is")
	cmd.Flags().StringVar(&request.Name, "name", "", "the row's name (default: the model and the guest's name)")
	cmd.Flags().StringVar(&request.Customer, "customer", "", "the code of the customer whose register it goes into (default: your own firm)")
	_ = cmd.RegisterFlagCompletionFunc("customer", a.completeCustomer) // the flag is there
	return cmd
}
