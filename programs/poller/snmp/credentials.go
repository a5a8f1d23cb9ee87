package snmp

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/gosnmp/gosnmp"

	"warren/programs/poller/kind"
)

// maxCommunityBytes bounds a community, since gosnmp writes its length as one byte of BER.
const maxCommunityBytes = 127

// Credentials returns a new, unconnected gosnmp client that holds the source's SNMP version and
// credentials. For SNMPv1 and v2c, it sets Community. For SNMPv3, it sets MsgFlags and ContextName,
// and sets SecurityParameters to a *gosnmp.UsmSecurityParameters.
func Credentials(s kind.Source) (*gosnmp.GoSNMP, error) {
	secret := strings.TrimRight(strings.TrimPrefix(string(s.Secret), "\ufeff"), "\r\n")
	if s.Option("username") != "" {
		return v3Credentials(s, secret)
	}

	// Refuse SNMPv3 options without a user name. Otherwise the password would travel in the clear,
	// as a community.
	for _, name := range []string{"auth", "privacy", "context"} {
		if value := s.GetOptions()[name]; value != "" && value != "none" {
			return nil, fmt.Errorf("--%s is for SNMPv3, which needs --username", name)
		}
	}
	if len(secret) > maxCommunityBytes || strings.Contains(secret, "\n") {
		return nil, fmt.Errorf("a community is one line of at most %d bytes; for SNMPv3, set --username", maxCommunityBytes)
	}

	c := &gosnmp.GoSNMP{Version: gosnmp.Version2c, Community: cmp.Or(secret, "public")}
	if s.Flag("v1") {
		c.Version = gosnmp.Version1
	}
	return c, nil
}

// v3Credentials is Credentials for SNMPv3. The secret is the password, and on an optional second
// line the privacy password.
func v3Credentials(s kind.Source, secret string) (*gosnmp.GoSNMP, error) {
	usm := &gosnmp.UsmSecurityParameters{UserName: s.Option("username"), AuthenticationProtocol: gosnmp.NoAuth, PrivacyProtocol: gosnmp.NoPriv}
	c := &gosnmp.GoSNMP{Version: gosnmp.Version3, SecurityModel: gosnmp.UserSecurityModel, SecurityParameters: usm, ContextName: s.Option("context")}

	password, privacyPassword, _ := strings.Cut(strings.ReplaceAll(secret, "\r\n", "\n"), "\n")
	switch {
	case s.Flag("v1"):
		return nil, errors.New("--username is for SNMPv3, so leave out --v1")
	case len(usm.UserName) > 32:
		return nil, errors.New("an SNMPv3 user's name has at most 32 bytes")
	case s.Option("auth") == "none":
		return c, nil
	case password == "" || strings.Contains(privacyPassword, "\n"):
		return nil, errors.New("for SNMPv3 the secret is the password and, on a second line, the privacy password if it differs")
	}

	c.MsgFlags = gosnmp.AuthNoPriv
	usm.AuthenticationPassphrase = password
	usm.AuthenticationProtocol = map[string]gosnmp.SnmpV3AuthProtocol{
		"md5": gosnmp.MD5, "sha": gosnmp.SHA, "sha224": gosnmp.SHA224, "sha256": gosnmp.SHA256, "sha384": gosnmp.SHA384, "sha512": gosnmp.SHA512,
	}[s.Option("auth")]

	if s.Option("privacy") != "none" {
		c.MsgFlags = gosnmp.AuthPriv
		usm.PrivacyPassphrase = cmp.Or(privacyPassword, password)
		usm.PrivacyProtocol = map[string]gosnmp.SnmpV3PrivProtocol{
			"des": gosnmp.DES, "aes": gosnmp.AES, "aes192": gosnmp.AES192, "aes256": gosnmp.AES256, "aes192c": gosnmp.AES192C, "aes256c": gosnmp.AES256C,
		}[s.Option("privacy")]
	}
	return c, nil
}
