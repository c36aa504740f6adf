// Posts as ann, then prints bob's timeline, and continues when a master fails. docs/grpc.md explains the recipe.
// Arguments: one or more routers, each as HOST:PORT. For TLS, set SNS_CA, and for a registered name also SNS_TOKEN.
package main

import (
	"context"
	"crypto/rand"
	_ "embed"
	"fmt"
	"iter"
	"log"
	mathrand "math/rand/v2"
	"os"
	"time"

	"google.golang.org/grpc"
	grpcbackoff "google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	_ "google.golang.org/grpc/health" // without it, gRPC ignores the health checks of the service config
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
	"google.golang.org/grpc/status"

	pb "tinysns/wire/v1"
)

//go:embed service_config.json
var serviceConfig string
var ca, token = os.Getenv("SNS_CA"), os.Getenv("SNS_TOKEN")

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func isTemporary(err error) bool {
	switch status.Code(err) {
	case codes.Unavailable, codes.Unknown, codes.Internal, codes.DeadlineExceeded, codes.Canceled, codes.ResourceExhausted:
		return true
	}
	return false
}

func withToken() context.Context {
	if ca == "" || token == "" {
		return context.Background()
	}
	return metadata.AppendToOutgoingContext(context.Background(), "authorization", "Bearer "+token)
}

func connect(addresses []string, name string) *grpc.ClientConn {
	var state resolver.State
	for _, address := range addresses {
		state.Addresses = append(state.Addresses, resolver.Address{Addr: address})
	}
	list := manual.NewBuilderWithScheme("list")
	list.InitialState(state)
	transport := insecure.NewCredentials()
	if ca != "" {
		transport = must(credentials.NewClientTLSFromFile(ca, ""))
	}
	reconnect := grpcbackoff.DefaultConfig
	reconnect.BaseDelay, reconnect.MaxDelay = 100*time.Millisecond, 500*time.Millisecond
	return must(grpc.NewClient("list:///"+name, grpc.WithResolvers(list), grpc.WithTransportCredentials(transport),
		grpc.WithDefaultServiceConfig(serviceConfig),
		grpc.WithNoProxy(),
		grpc.WithDefaultCallOptions(grpc.MaxRetryRPCBufferSize(2_000_000)),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: reconnect, MinConnectTimeout: 5 * time.Second}),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 2 * time.Second})))
}

// backoff doubles up to 1 s, with jitter, so that retries do not feed an overload.
func backoff(attempt int) time.Duration {
	return (15*time.Millisecond + mathrand.N(15*time.Millisecond)) << min(attempt, 5)
}

// findMasters asks the routers in turn, until one responds.
func findMasters(routers []string) []string {
	for attempt := 0; ; attempt++ {
		router := routers[attempt%len(routers)]
		connection := connect([]string{router}, "router.tinysns")
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		masters, err := pb.NewRouterClient(connection).GetMasters(ctx, &pb.MastersRequest{Router: router})
		cancel()
		connection.Close()
		if err == nil {
			return masters.Addresses
		}
		log.Print("waiting for a router: ", err)
		time.Sleep(backoff(attempt))
	}
}

// call retries for 15 s. Every attempt sends the same request, so a write with a key takes effect once.
func call[Q, R any](method func(context.Context, Q, ...grpc.CallOption) (R, error), request Q) (R, error) {
	deadline := time.Now().Add(15 * time.Second)
	ctx, cancel := context.WithDeadline(withToken(), deadline)
	defer cancel()
	for attempt := 0; ; attempt++ {
		reply, err := method(ctx, request)
		pause := backoff(attempt)
		if !isTemporary(err) || pause > time.Until(deadline) {
			return reply, err
		}
		time.Sleep(pause)
	}
}

// timeline continues each stream after the last post, so none is missing or repeated.
func timeline(sns pb.SnsClient, user string, cursor uint64) iter.Seq[*pb.TimelinePost] {
	return func(yield func(*pb.TimelinePost) bool) {
		ctx, cancel := context.WithCancel(withToken())
		defer cancel() // leaving the loop would keep it open on the master
		for attempt := 0; ; attempt++ {
			stream, err := sns.Timeline(ctx, &pb.TimelineRequest{User: user, AfterPosition: cursor})
			for err == nil {
				var message *pb.Posts
				message, err = stream.Recv()
				for _, post := range message.GetPosts() {
					if !yield(post) {
						return
					}
					cursor, attempt = post.Position, 0
				}
			}
			if !isTemporary(err) {
				log.Fatal(err)
			}
			time.Sleep(backoff(attempt))
		}
	}
}

func main() {
	if len(os.Args) < 2 {
		log.Fatal("usage: client HOST:PORT...")
	}
	sns := pb.NewSnsClient(connect(findMasters(os.Args[1:]), "master.tinysns"))
	must(call(sns.Login, &pb.LoginRequest{User: "ann", Key: rand.Text()}))
	must(call(sns.Login, &pb.LoginRequest{User: "bob", Key: rand.Text()}))
	_, err := call(sns.Follow, &pb.FollowRequest{User: "bob", Target: "ann", Key: rand.Text()})
	if err != nil && status.Code(err) != codes.AlreadyExists {
		log.Fatal(err)
	}
	hello := &pb.CreatePostRequest{Author: "ann", Texts: []string{"hello from Go"}, Key: rand.Text()}
	position := must(call(sns.CreatePost, hello)).Position
	fmt.Println("posted at", position)
	for post := range timeline(sns, "bob", position-1) {
		fmt.Printf("%s: %s\n", post.Author, post.Text)
	}
}
