package inventory

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// documents are Quorate's own, which are few. files are kops's: its folders also have thousands of backups, so that a listing costs
// about two requests for each cluster.
var (
	documents = &list{name: "Quorate's state", read: readObjects}
	files     = &list{name: "the state store", rotates: true, read: readObjects}
)

const stateFolder = "/.quorate/"

// lastKey sorts after every key with the same prefix.
const lastKey = "\U0010FFFF"

// objectQuery matches the keys from first to last, both included. Leases are left out: they change with every reconcile.
func objectQuery(region string, bucket *string, first, last string) *query {
	q := &query{list: files, scope: scope{aws.ToString(bucket), region}, filters: []filter{equals("key", first)}}
	if first != last {
		q.filters = []filter{
			{name: "key", values: []string{first}, match: func(key, first string) bool { return key >= first }},
			{name: "key", values: []string{last}, match: func(key, last string) bool { return key <= last && !strings.HasSuffix(key, "/lease.json") }},
			startsWith("key", commonFolder(first, last)), // only for the index
		}
	}
	if strings.Contains("/"+first, stateFolder) {
		q.list = documents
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

// readObjects lists a bucket in one direction, and skips the pages that no query asks for.
func readObjects(ctx context.Context, s source, found func(item)) error {
	clients, err := s.account.connect(ctx, s.scope.region)
	if err != nil {
		return err
	}
	var spans [][2]string
	for _, q := range s.queries {
		spans = append(spans, [2]string{q.filters[0].values[0], q.filters[min(1, len(q.filters)-1)].values[0]})
	}
	slices.SortFunc(spans, func(a, b [2]string) int { return cmp.Compare(a[0], b[0]) })
	last := slices.MaxFunc(spans, func(a, b [2]string) int { return cmp.Compare(a[1], b[1]) })
	prefix := commonFolder(spans[0][0], last[1])
	listed := ""
	for _, span := range spans {
		for listed < span[1] {
			in := &s3.ListObjectsV2Input{Bucket: &s.scope.id, Prefix: &prefix, StartAfter: aws.String(max(listed, before(span[0])))}
			out, err := clients.S3.ListObjectsV2(ctx, in)
			if err := readWhole(out, err, objectItems, found); err != nil || !aws.ToBool(out.IsTruncated) || len(out.Contents) == 0 {
				return err
			}
			listed = aws.ToString(out.Contents[len(out.Contents)-1].Key)
		}
	}
	return nil
}

// before returns a key just before the given one. Keys in a state store are ASCII.
func before(key string) string {
	if key == "" {
		return ""
	}
	return key[:len(key)-1] + string(rune(key[len(key)-1]-1)) + "~"
}

// commonFolder is the folder that has both keys, with its slash; empty for the root.
func commonFolder(a, b string) string {
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return a[:strings.LastIndexByte(a[:n], '/')+1]
}
