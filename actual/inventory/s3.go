package inventory

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// quorateDocuments lists Quorate's own few objects. kopsFiles lists the files of kops. It is not read in every check for changes,
// because kops's folders also contain thousands of backups and listing them takes about two requests per cluster.
var (
	quorateDocuments = &resourceList{name: "Quorate's state", read: readObjects}
	kopsFiles        = &resourceList{name: "the state store", rotates: true, read: readObjects}
)

const stateFolder = "/.quorate/"

// lastKey sorts after every key with the same prefix.
const lastKey = "\U0010FFFF"

// objectQuery returns a query for the keys from first to last, inclusive. A range excludes the lock files (lease.json), because
// they change with every reconcile.
func objectQuery(region string, bucket *string, first, last string) *query {
	q := &query{list: kopsFiles, scope: listScope{aws.ToString(bucket), region}, filters: []filter{equals("key", first)}}
	if first != last {
		q.filters = []filter{
			{name: "key", values: []string{first}, match: func(key, first string) bool { return key >= first }},
			{name: "key", values: []string{last}, match: func(key, last string) bool { return key <= last && !strings.HasSuffix(key, "/lease.json") }},
			startsWith("key", commonFolder(first, last)), // only for the index
		}
	}
	if strings.Contains("/"+first, stateFolder) {
		q.list = quorateDocuments
	}
	return q
}

func objectItem(key, etag *string) item {
	return item{aws.ToString(key) + " " + strings.Trim(aws.ToString(etag), `"`), []attribute{newAttribute("key", key)}}
}

func objectItems(out *s3.ListObjectsV2Output) (all []item) {
	for _, o := range out.Contents {
		all = append(all, objectItem(o.Key, o.ETag))
	}
	return all
}

// readObjects lists a bucket in key order, skipping ahead over the key ranges that no reconcile has read.
func readObjects(ctx context.Context, s listRequest, found func(item)) error {
	clients, err := s.account.connect(ctx, s.scope.region)
	if err != nil {
		return err
	}
	type keyRange struct{ first, last string }
	var ranges []keyRange
	for _, q := range s.queries {
		// objectQuery creates one filter for a single key. For a range, the first two filters are its bounds.
		ranges = append(ranges, keyRange{q.filters[0].values[0], q.filters[min(1, len(q.filters)-1)].values[0]})
	}
	slices.SortFunc(ranges, func(a, b keyRange) int { return cmp.Compare(a.first, b.first) })
	highest := slices.MaxFunc(ranges, func(a, b keyRange) int { return cmp.Compare(a.last, b.last) })
	prefix := commonFolder(ranges[0].first, highest.last)
	listedUpTo := ""
	for _, keys := range ranges {
		for listedUpTo < keys.last {
			in := &s3.ListObjectsV2Input{Bucket: &s.scope.id, Prefix: &prefix, StartAfter: aws.String(max(listedUpTo, keyBefore(keys.first)))}
			out, err := clients.S3.ListObjectsV2(ctx, in)
			if err := readUnpaged(out, err, objectItems, found); err != nil || !aws.ToBool(out.IsTruncated) || len(out.Contents) == 0 {
				return err
			}
			listedUpTo = aws.ToString(out.Contents[len(out.Contents)-1].Key)
		}
	}
	return nil
}

// keyBefore returns a key that sorts just before the given one. It relies on state store keys being ASCII.
func keyBefore(key string) string {
	if key == "" {
		return ""
	}
	return key[:len(key)-1] + string(rune(key[len(key)-1]-1)) + "~"
}

// commonFolder returns the deepest folder that contains both keys, with its trailing slash, or "" for the root.
func commonFolder(a, b string) string {
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return a[:strings.LastIndexByte(a[:n], '/')+1]
}
