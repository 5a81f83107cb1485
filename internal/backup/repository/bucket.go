package repository

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// S3Options say how to reach an S3 server.
type S3Options struct {
	// Endpoint is the server's URL. If Region is empty, the client asks the server for it.
	Endpoint, Region string
	// CA holds PEM certificates that replace the public roots.
	CA                                 []byte
	AccessKey, SecretKey, SessionToken string
	// CloudRole uses the role of the pod or machine instead of keys.
	CloudRole bool
	// VirtualHosts addresses the bucket as BUCKET.HOST. Without it, only known providers get that style.
	VirtualHosts bool

	// dial, which only tests set, replaces all name lookups, proxies and connections.
	dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// bucket implements storage under an S3 prefix.
type bucket struct {
	client *minio.Core
	// prefix is empty or ends in a slash.
	name, prefix string
}

// newBucket checks the options and builds the S3 client. It sends no request.
func newBucket(name, prefix string, o S3Options) (*bucket, error) {
	if err := s3utils.CheckValidBucketName(name); err != nil {
		return nil, fmt.Errorf("bucket %q: %w; use s3://BUCKET/PREFIX", name, err)
	}
	client, err := newS3Client(o)
	if err != nil {
		return nil, err
	}
	prefix = strings.Trim(prefix, "/")
	if prefix != "" {
		prefix += "/"
	}
	return &bucket{client: client, name: name, prefix: prefix}, nil
}

// newS3Client builds a client with the endpoint, credentials and CAs of the options.
func newS3Client(o S3Options) (*minio.Core, error) {
	endpoint, err := url.Parse(strings.TrimSuffix(o.Endpoint, "/"))
	if err != nil || !isServerURL(endpoint) {
		return nil, errors.New("--s3-endpoint: expected the server's URL without a path, such as https://s3.eu-west-1.amazonaws.com")
	}
	keys := credentials.NewStaticV4(o.AccessKey, o.SecretKey, o.SessionToken)
	if o.CloudRole {
		keys = credentials.NewIAM("")
	} else if o.AccessKey == "" || o.SecretKey == "" {
		return nil, errors.New("S3 needs credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or pass --s3-cloud-role")
	}
	transport, err := minio.DefaultTransport(true)
	if err != nil {
		return nil, err
	}
	if transport.TLSClientConfig.RootCAs, err = o.roots(); err != nil {
		return nil, err
	}
	if o.dial != nil {
		transport.Proxy, transport.DialContext = nil, o.dial
	}
	lookup := minio.BucketLookupAuto
	if o.VirtualHosts {
		lookup = minio.BucketLookupDNS
	}
	client, err := minio.NewCore(endpoint.Host, &minio.Options{
		Creds: keys, Secure: endpoint.Scheme == "https", Region: o.Region, Transport: transport,
		MaxRetries: maxAttempts, BucketLookup: lookup,
	})
	if err != nil {
		return nil, fmt.Errorf("--s3-endpoint: %w", err)
	}
	// By default, minio-go turns every AWS host into its dual-stack name, which private VPCs can't reach.
	client.SetS3EnableDualstack(strings.Contains(endpoint.Host, ".dualstack."))
	return client, nil
}

// isServerURL reports whether u is an HTTP or HTTPS URL with nothing but a host and an optional port.
func isServerURL(u *url.URL) bool {
	isHTTP := u.Scheme == "http" || u.Scheme == "https"
	return isHTTP && u.String() == u.Scheme+"://"+u.Host
}

// roots returns the CAs to trust.
func (o S3Options) roots() (*x509.CertPool, error) {
	pool := x509.NewCertPool()
	if o.CA == nil || o.CloudRole { // A role's token service has a public certificate.
		if system, err := x509.SystemCertPool(); err == nil { // The program has built-in roots for a system without roots.
			pool = system
		}
	}
	if o.CA != nil && !pool.AppendCertsFromPEM(o.CA) {
		return nil, errors.New("--s3-ca: the file holds no PEM certificate")
	}
	return pool, nil
}

func (b *bucket) locate(name string) string { return "s3://" + b.name + "/" + b.prefix + name }

// findRegion asks the server for the bucket's region, unless it is known. minio-go
// would ask by itself, but gives up after the first failure.
func (b *bucket) findRegion(ctx context.Context) error {
	askServer := func() error {
		_, err := b.client.GetBucketLocation(ctx, b.name)
		return err
	}
	return retry(ctx, askServer, isTemporary)
}

// isTemporary reports whether an error of the S3 client is worth a retry.
func isTemporary(err error) bool {
	switch status := minio.ToErrorResponse(err).StatusCode; status {
	case 0: // No response arrived.
		isUntrusted := errors.As(err, new(*tls.CertificateVerificationError))
		return !isUntrusted
	case http.StatusTooManyRequests, http.StatusRequestTimeout:
		return true
	default:
		return status >= http.StatusInternalServerError
	}
}

func (b *bucket) get(ctx context.Context, name string) (io.ReadCloser, int64, error) {
	if err := b.findRegion(ctx); err != nil {
		return nil, 0, b.wrapError("read", name, err)
	}
	content, info, _, err := b.client.GetObject(ctx, b.name, b.prefix+name, minio.GetObjectOptions{})
	return content, info.Size, b.wrapError("read", name, err)
}

func (b *bucket) list(ctx context.Context, folder string, visit func(string, int64)) error {
	if err := b.findRegion(ctx); err != nil {
		return b.wrapError("list", folder, err)
	}
	for object := range b.client.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: b.prefix + folder}) {
		if object.Err != nil {
			return b.wrapError("list", folder, object.Err)
		}
		visit(strings.TrimPrefix(object.Key, b.prefix+folder), object.Size)
	}
	return ctx.Err() // A canceled listing ends without an error.
}

// remove deletes an object. It needs no findRegion, because it always follows a put or a list.
func (b *bucket) remove(ctx context.Context, name string) error {
	return b.wrapError("delete", name, b.client.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{}))
}

// wrapError adds the object's URL and a remedy to an error of the S3 client. It returns nil for nil.
func (b *bucket) wrapError(verb, name string, err error) error {
	remedy := "check --s3-endpoint, --s3-region and the server's free space"
	switch code := minio.ToErrorResponse(err).Code; {
	case err == nil:
		return nil
	case code == "NoSuchKey":
		return notFound(b, name)
	case code == "NoSuchBucket":
		remedy = "create the bucket or correct its name"
	case code == "AccessDenied" && verb == "write":
		remedy = "check the S3 credentials and their permissions; a bucket with a KMS key needs kms:GenerateDataKey and kms:Decrypt, and its policy must not demand the header x-amz-server-side-encryption"
	case code == "AccessDenied":
		remedy = "check the S3 credentials and their permissions; a bucket with a KMS key needs kms:Decrypt"
	case code == "InvalidAccessKeyId", code == "SignatureDoesNotMatch", code == "ExpiredToken":
		remedy = "check the S3 credentials and their permissions"
	case errors.As(err, new(*tls.CertificateVerificationError)):
		remedy = "pass the server's CA with --s3-ca"
	}
	return fmt.Errorf("%s %s: %w (%s)", verb, b.locate(name), err, remedy)
}
