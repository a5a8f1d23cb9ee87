package backend

import (
	"bytes"
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/aws/smithy-go/aws-http-auth/credentials"
	"golang.org/x/sync/errgroup"

	"warren/internal/nesting"
)

// bucketFreeBytes, 1 TiB, is the free space that is assumed for a bucket, since S3 does not report
// free space.
const bucketFreeBytes = 1 << 40

// maxListElements limits the number of XML elements in one page of a listing. A page has up to
// 1,000 files with about ten elements each.
const maxListElements = 200_000

// Bucket is a Backend in an S3 bucket, which it addresses with path-style URLs.
type Bucket struct {
	baseURL url.URL // ends with the bucket's name
	// prefix is the store's folder in the bucket, with a final slash. It is empty for a store at
	// the top of the bucket.
	prefix         string
	region         string
	key            credentials.Credentials
	client         *http.Client
	entriesPerPage int
	// rejectsChecksums is set once the server has shown that it does not support the checksum
	// headers.
	rejectsChecksums atomic.Bool
}

// ParseBucket parses and checks a URL such as https://s3.example.com/bucket/folder.
func ParseBucket(address string) (*url.URL, error) {
	u, err := url.Parse(address)
	if err != nil || !isBucketURL(u) {
		return nil, errors.New("a bucket is named by a URL such as https://s3.eu-central-1.amazonaws.com/BUCKET")
	}
	return u, nil
}

func isBucketURL(u *url.URL) bool {
	isHTTP := u.Scheme == "https" || u.Scheme == "http"
	hasExtras := u.User != nil || u.RawQuery != "" || u.Fragment != ""
	hasPlainPath := regexp.MustCompile(`^(/\w[\w.-]*)+$`).MatchString(u.EscapedPath())
	isWebURL := isHTTP && u.Host != ""
	return isWebURL && !hasExtras && hasPlainPath
}

// NewBucket returns a client for the bucket at address, without contacting the bucket. accessKey
// has the form "ID:secret".
func NewBucket(address, region, accessKey string) (*Bucket, error) {
	u, err := ParseBucket(address)
	if err != nil {
		return nil, err
	}

	b := &Bucket{baseURL: *u, region: cmp.Or(region, "us-east-1"), entriesPerPage: 1000}
	b.key.AccessKeyID, b.key.SecretAccessKey, _ = strings.Cut(accessKey, ":")
	bucketName, folder, hasFolder := strings.Cut(u.Path[1:], "/")
	b.baseURL.Path = "/" + bucketName
	if hasFolder {
		b.prefix = folder + "/"
	}

	b.client = &http.Client{
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{
			Proxy: http.ProxyFromEnvironment, DisableCompression: true, MaxIdleConnsPerHost: 16,
			IdleConnTimeout: time.Minute, TLSHandshakeTimeout: 30 * time.Second, ResponseHeaderTimeout: 2 * time.Minute,
		},
	}
	return b, nil
}

// newRequest returns an unsigned request for a file, or for the bucket itself if name is empty.
func (b *Bucket) newRequest(ctx context.Context, method, name string) *http.Request {
	u := b.baseURL
	if name != "" {
		u.Path += "/" + b.prefix + name
	}
	return (&http.Request{Method: method, URL: &u, Header: http.Header{}}).WithContext(ctx)
}

// Get implements Backend.
func (b *Bucket) Get(ctx context.Context, name string, offset, length int64) (io.ReadCloser, int64, error) {
	r := b.newRequest(ctx, http.MethodGet, name)
	if length > 0 {
		r.Header.Set("Range", fmt.Sprintf("bytes=%d-%d", offset, offset+length-1))
	} else if offset > 0 {
		r.Header.Set("Range", fmt.Sprintf("bytes=%d-", offset))
	}

	res, err := b.send(r, Sum(nil))
	if err != nil {
		return nil, 0, err
	}
	return res.Body, res.ContentLength, nil
}

// Size implements Backend.
func (b *Bucket) Size(ctx context.Context, name string) (int64, error) {
	res, err := b.send(b.newRequest(ctx, http.MethodHead, name), Sum(nil))
	if err != nil {
		return 0, err
	}
	return res.ContentLength, res.Body.Close()
}

// Put implements Backend. The server checks the content against sum, which is part of the request's
// signature.
func (b *Bucket) Put(ctx context.Context, name string, content io.Reader, size int64, sum string) error {
	r := b.newRequest(ctx, http.MethodPut, name)
	r.ContentLength = size
	if size > 0 {
		r.Body = io.NopCloser(content)
	}
	// Content that is in memory can be sent again after a failure.
	if inMemory, ok := content.(*bytes.Reader); ok && size > 0 {
		r.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(io.NewSectionReader(inMemory, 0, size)), nil }
	}

	res, err := b.send(r, sum)
	if err != nil {
		return err
	}
	return res.Body.Close()
}

// Delete implements Backend.
func (b *Bucket) Delete(ctx context.Context, name string) error {
	res, err := b.send(b.newRequest(ctx, http.MethodDelete, name), Sum(nil))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return res.Body.Close()
}

// Files implements Backend.
func (b *Bucket) Files(ctx context.Context, folder string) ([]File, error) {
	files, _, err := b.listObjects(ctx, url.Values{"prefix": {b.prefix + folder + "/"}})
	for i := range files {
		files[i].Name = path.Base(files[i].Name)
	}
	return files, err
}

// DeleteFolder implements Backend.
func (b *Bucket) DeleteFolder(ctx context.Context, folder string) error {
	files, _, err := b.listObjects(ctx, url.Values{"prefix": {b.prefix + folder + "/"}})
	if err != nil {
		return err
	}

	deleting, ctx := errgroup.WithContext(ctx)
	deleting.SetLimit(8)
	for _, f := range files {
		deleting.Go(func() error { return b.Delete(ctx, f.Name) })
	}
	return deleting.Wait()
}

// Folders implements Backend.
func (b *Bucket) Folders(ctx context.Context) ([]string, error) {
	_, folders, err := b.listObjects(ctx, url.Values{"prefix": {b.prefix}, "delimiter": {"/"}})
	return folders, err
}

// listObjects calls S3's ListObjectsV2 with query, and collects all pages. It returns files by
// their full names within the store, and folders by their base names.
func (b *Bucket) listObjects(ctx context.Context, query url.Values) (files []File, folders []string, _ error) {
	query.Set("list-type", "2")
	query.Set("max-keys", fmt.Sprint(b.entriesPerPage))

	for {
		r := b.newRequest(ctx, http.MethodGet, "")
		r.URL.RawQuery = strings.ReplaceAll(query.Encode(), "+", "%20") // as the signature requires
		res, err := b.send(r, Sum(nil))
		if err != nil {
			return nil, nil, err
		}

		var page struct {
			XMLName  xml.Name `xml:"ListBucketResult"`
			Contents []struct {
				Key          string
				Size         int64
				LastModified time.Time
			}
			CommonPrefixes        []struct{ Prefix string }
			NextContinuationToken string
		}
		body, err := io.ReadAll(io.LimitReader(res.Body, 16<<20))
		_ = res.Body.Close()
		if err == nil {
			err = nesting.XML(body, maxListElements).Decode(&page)
		}
		if err != nil {
			return nil, nil, fmt.Errorf("list the bucket: %w", err)
		}

		for _, entry := range page.Contents {
			files = append(files, File{Name: strings.TrimPrefix(entry.Key, b.prefix), Size: entry.Size, Modified: entry.LastModified})
		}
		for _, entry := range page.CommonPrefixes {
			folders = append(folders, path.Base(entry.Prefix))
		}

		if page.NextContinuationToken == "" {
			return files, folders, nil
		}
		query.Set("continuation-token", page.NextContinuationToken)
	}
}

// Free implements Backend.
func (b *Bucket) Free() int64 { return bucketFreeBytes }
