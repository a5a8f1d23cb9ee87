package caa

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

const (
	typeCAA dnsmessage.Type = 257
	// queryTimeout bounds the wait for one server.
	queryTimeout = 2 * time.Second
)

var errMalformed = errors.New("the DNS server's answer is malformed")

// Lookup returns the records that apply to a name: its own, or else those of the nearest parent
// that has any. server is the IP:PORT of a recursive resolver, or empty for the system's.
func Lookup(ctx context.Context, server, name string) (records []Record, err error) {
	servers := []string{server}
	if server == "" {
		servers = systemServers(ctx, name)
	}

	err = errors.New("this machine has no DNS server")
	for _, server := range servers {
		records, err = lookUpNearest(ctx, server, name)
		if err == nil {
			break
		}
	}
	return records, err
}

// systemServers returns the addresses of the system's DNS servers. Go's resolver cannot ask for CAA
// records, but it knows where each system lists its servers. So systemServers starts a dummy
// lookup, and records the addresses that the resolver tries to dial.
func systemServers(ctx context.Context, name string) (servers []string) {
	var mu sync.Mutex
	resolver := net.Resolver{PreferGo: true, Dial: func(_ context.Context, _, address string) (net.Conn, error) {
		mu.Lock()
		defer mu.Unlock()
		if !slices.Contains(servers, address) {
			servers = append(servers, address)
		}
		return nil, errors.ErrUnsupported
	}}

	_, _ = resolver.LookupTXT(ctx, name+".")
	return servers
}

// lookUpNearest asks one server about name and then about each of its parents. It returns the first
// CAA records that it finds.
func lookUpNearest(ctx context.Context, server, name string) ([]Record, error) {
	for name != "" {
		answer, err := queryCAA(ctx, "udp", server, name)
		if err == nil && answer.Truncated {
			answer, err = queryCAA(ctx, "tcp", server, name)
		}
		if err != nil {
			return nil, err
		}

		records, err := decodeRecords(answer)
		if err != nil || len(records) > 0 {
			return records, err
		}
		_, name, _ = strings.Cut(name, ".")
	}
	return nil, nil
}

func queryCAA(ctx context.Context, network, server, name string) (answer dnsmessage.Message, err error) {
	question := dnsmessage.Question{Type: typeCAA, Class: dnsmessage.ClassINET}
	question.Name, err = dnsmessage.NewName(name + ".")
	if err != nil {
		return answer, err
	}

	var id [2]byte
	rand.Read(id[:])
	request := dnsmessage.Message{
		Header:    dnsmessage.Header{ID: binary.BigEndian.Uint16(id[:]), RecursionDesired: true},
		Questions: []dnsmessage.Question{question},
	}
	packet, err := request.Pack()
	if err != nil {
		return answer, err
	}

	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	packet, err = exchangeMessage(ctx, network, server, packet)
	if err != nil {
		return answer, fmt.Errorf("the DNS server %s does not answer", server)
	}

	// A truncated answer may end in the middle of a record.
	isUnreadable := answer.Unpack(packet) != nil && !answer.Truncated
	if isUnreadable || answer.ID != request.ID || !answer.Response {
		return answer, errMalformed
	}
	return answer, nil
}

// exchangeMessage sends one DNS message and reads the answer. Over TCP, each message is preceded by
// its length in two bytes.
func exchangeMessage(ctx context.Context, network, server string, request []byte) ([]byte, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, server)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()

	if network == "tcp" {
		length := uint16(len(request))
		request = append(binary.BigEndian.AppendUint16(nil, length), request...)
	}
	if _, err := conn.Write(request); err != nil {
		return nil, err
	}

	answer := make([]byte, 1<<16)
	if network == "udp" {
		n, err := conn.Read(answer)
		return answer[:n], err
	}

	if _, err := io.ReadFull(conn, answer[:2]); err != nil {
		return nil, err
	}
	answer = answer[:binary.BigEndian.Uint16(answer)]
	_, err = io.ReadFull(conn, answer)
	return answer, err
}

// decodeRecords returns the CAA records of an answer. A record consists of a byte of flags, a byte
// with the length of the tag, the tag, and the value.
func decodeRecords(answer dnsmessage.Message) (records []Record, _ error) {
	// A name that does not exist is no error. It just has no records.
	if answer.RCode != dnsmessage.RCodeSuccess && answer.RCode != dnsmessage.RCodeNameError {
		return nil, fmt.Errorf("the DNS server answers with the error %s", strings.TrimPrefix(answer.RCode.String(), "RCode"))
	}

	for _, resource := range answer.Answers {
		body, ok := resource.Body.(*dnsmessage.UnknownResource)
		if !ok || body.Type != typeCAA {
			continue
		}
		if len(body.Data) < 2 || len(body.Data) < 2+int(body.Data[1]) {
			return nil, errMalformed
		}
		tagEnd := 2 + int(body.Data[1])
		records = append(records, Record{Tag: strings.ToLower(string(body.Data[2:tagEnd])), Value: string(body.Data[tagEnd:])})
	}
	return records, nil
}
