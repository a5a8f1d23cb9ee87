// Package web is the kind of source "http". A service is online while its URL answers with an
// expected status, and with the expected text within the first mebibyte of the body.
package web
