package demo

import (
	"context"
	"strings"
	"time"
)

// addRegister types a small register. Its deadlines are too far away to raise an alert.
func (d *Demo) addRegister(ctx context.Context, admin *process) error {
	d.cfg.Say("Adding an example register ...")
	in := func(months, days int) string { return time.Now().AddDate(0, months, days).Format(time.DateOnly) }
	const ready = "|manageable=yes|automatable=yes|reachable=yes|compatible=yes"
	for _, row := range []string{
		"vendors|name=Example Telecom|phone=+1 202 555 0100",
		"vendors|name=Example Cloud|website=https://cloud.example",
		"contracts|name=Fibre line|vendor=Example Telecom|start=" + in(-31, 0) + "|term_months=36|renews_months=12|notice=3 months|cost=EUR 189|billed=monthly",
		"contracts|name=Example Draw|kind=licence|category=Graphics|department=Sales|seats=3|cost=EUR 270|billed=yearly|expires=" + in(0, 80),
		"contracts|name=Example Paint|kind=licence|category=Graphics|department=Finance|seats=2|cost=EUR 240|billed=yearly|expires=" + in(7, 0),
		"people|name=Zofia Example|email=zofia@firm.example|role=Accountant|department=Finance|remote_days=3",
		"people|name=Alex Example|email=alex@firm.example|role=Buyer|department=Sales|remote_days=4",
		"rules|name=Buyer|laptop=yes",
		"components|name=Internet access|kind=service|contract=Fibre line|critical=yes" + ready,
		"components|name=Sign-in|kind=identity provider|vendor=Example Cloud|critical=yes" + ready,
		"components|name=Stock server|kind=server|tag=000045|location=Basement|bought=" + in(-58, 0) + "|cost=EUR 5200|warranty_ends=" + in(0, 50) + "|manageable=no|reachable=no",
		"components|name=Web shop|kind=network application|needs=Sign-in,Stock server,Internet access",
		"components|name=Selling online|kind=operation|critical=yes|needs=Web shop",
		"components|name=lt-042|kind=laptop|tag=000042|state=in use|holder=Zofia Example|bought=" + in(-9, 0) + "|cost=EUR 1149.90|warranty_ends=" + in(27, 0),
		"components|name=lt-043|kind=laptop|tag=000043|state=in stock",
		"loans|person=Alex Example|state=requested",
		"decisions|name=Move the stock server|action=virtualise|about=Stock server|responsible=IT|state=proposed|due=" + in(0, 70),
		"runbooks|name=When the line is down|about=Internet access|text=Call Example Telecom, and move the shop to the mobile router.",
	} {
		args := append([]string{"register", "set"}, strings.Split(row+"|note=An example, which is no real firm's.", "|")...)
		if err := admin.verb(ctx, nil, args...); err != nil {
			return err
		}
	}
	return nil
}
