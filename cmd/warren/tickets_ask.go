package main

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	deskv1 "warren/api/warren/desk/v1"
	"warren/api/warren/desk/v1/deskv1connect"
	"warren/feature/desk/page"
	"warren/node/client"
	"warren/node/fault"
	"warren/node/peertls"
)

func ownTicketIDs(ctx context.Context, c *client.Local) []string {
	list, _ := c.Requests.Mine(ctx, &deskv1.TicketRequest{}) // there is nothing to complete then
	return mapped(list.GetTickets(), (*deskv1.Ticket).GetId)
}

func newTicketsAsk(a *app) *cobra.Command {
	var mail string
	var noOpen bool
	cmd := &cobra.Command{
		Use:   "ask [TITLE [TEXT]]",
		Short: "Ask the help desk for help with this machine",
		Long: `Open a ticket about this machine. Every user of it may, five times an hour. With
no controller in reach, the ticket waits here and is sent later.

Without a title, this opens a page in your browser on which you can ask, read
the answers and reply. The page lasts until Ctrl-C, or an hour without use.`,
		Example:           "  warren tickets ask\n  warren tickets ask 'The printer jams' --mail ann@acme.example",
		Args:              upTo(2),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			if len(args) == 0 && mail == "" {
				return a.serveTicketPage(ctx, c.Requests, noOpen)
			}
			return a.printSent(c.Requests.Send(ctx, &deskv1.TicketEvent{Title: argument(args, 0), Text: argument(args, 1), Mail: validText(mail)}))
		}),
	}
	cmd.Flags().StringVar(&mail, "mail", "", "get the answers at this `address` too")
	cmd.Flags().BoolVar(&noOpen, "no-open", false, "only print the page's address")
	return cmd
}

// ticketPageLife is how long the page lasts after its last use.
const ticketPageLife = time.Hour

func (a *app) serveTicketPage(ctx context.Context, requests deskv1connect.RequestServiceClient, noOpen bool) error {
	if _, err := requests.Mine(ctx, &deskv1.TicketRequest{}); err != nil {
		return err
	}
	ctx, stop := untilSignal(ctx)
	defer stop()
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return fault.New(fault.Unavailable, "the page cannot be served: %w", err).Try("warren tickets ask TITLE")
	}
	defer listener.Close()
	idle := time.AfterFunc(ticketPageLife, stop)
	defer idle.Stop()
	p := page.New(requests, func() { idle.Reset(ticketPageLife) })
	url := "http://" + listener.Addr().String() + p.Path
	if a.json {
		// JSON of tickets ask: If you give no title, this is printed instead of a ticket, and `url` is the
		// page on which to ask.
		err = a.printJSON(map[string]string{"url": url})
	} else {
		_, err = fmt.Fprintln(a.out, url)
		a.say("The page works while this command runs. Ctrl-C ends it.")
	}
	if err != nil {
		return err
	}
	var g errgroup.Group
	g.Go(func() error {
		return peertls.Serve(ctx, &http.Server{Handler: p, ReadTimeout: time.Minute, MaxHeaderBytes: 16 << 10}, listener)
	})
	if !noOpen && !a.json && hasDisplay() {
		if err := a.browse(ctx, url, "page", "tickets ask"); err != nil {
			a.say("warning: %s; open the address above", fault.Of(err).Message)
		}
	}
	return g.Wait()
}

func newTicketsMine(a *app) *cobra.Command {
	return &cobra.Command{
		Use:               "mine [ID]",
		Short:             "Read your own tickets and their answers",
		Example:           "  warren tickets mine\n  warren tickets mine T-4F7K2M9QXA",
		Args:              upTo(1),
		ValidArgsFunction: a.completing(ownTicketIDs),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			list, err := c.Requests.Mine(ctx, &deskv1.TicketRequest{Ticket: argument(args, 0)})
			if err != nil {
				return err
			}
			a.warnOfTickets(list)
			switch all := nonNil(mapped(list.GetTickets(), ticketOf)); {
			case len(args) == 1 && len(all) == 1:
				return a.printTicket(list.GetTickets()[0])
			case a.json:
				// JSON of tickets mine: If you give no ID, this list is printed instead of one ticket. It has
				// the full timelines.
				return a.printJSON(all)
			case len(all) == 0:
				a.say("You have no tickets on this machine. warren tickets ask opens one.")
				return nil
			default:
				return a.table([]string{"TICKET", "STATE", "OPENED", "TITLE"}, mapped(all, func(t ticketJSON) []string {
					return []string{t.ID, t.state(), t.Opened.Local().Format(ticketMinute), t.Title}
				}))
			}
		}),
	}
}

func newTicketsReply(a *app) *cobra.Command {
	return &cobra.Command{
		Use:               "reply ID TEXT",
		Short:             "Add to one of your own tickets, which opens it again",
		Example:           "  warren tickets reply T-4F7K2M9QXA 'It still jams.'",
		Args:              exactArgs("ID", "TEXT"),
		ValidArgsFunction: a.completing(ownTicketIDs),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			if args[0] == "" {
				return fault.New(fault.Invalid, "the ticket's id is empty").Try("warren tickets mine")
			}
			t, err := c.Requests.Send(ctx, &deskv1.TicketEvent{Ticket: argument(args, 0), Text: argument(args, 1)})
			if err != nil && fault.KindOf(err) == fault.NotFound {
				if other, unread := c.Desk.Get(ctx, &deskv1.TicketRequest{Ticket: argument(args, 0)}); unread == nil {
					err = fault.New(fault.NotFound, "reply is for your own tickets on this machine, and %s is not one of them", other.GetId()).Try("warren tickets answer %s TEXT", other.GetId())
				}
			}
			return a.printSent(t, err)
		}),
	}
}
