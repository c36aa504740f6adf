// Posts as ann, then prints bob's timeline, and continues when a master fails. docs/grpc.md explains the recipe.
// Arguments: one or more routers, each as HOST:PORT.
#include <grpcpp/grpcpp.h>
#include <iostream>
#include <random>
#include <thread>
#include "service_config.h"
#include "tinysns/wire/v1/router.grpc.pb.h"
#include "tinysns/wire/v1/sns.grpc.pb.h"

using namespace tinysns::v1;
using namespace std::chrono_literals;

[[noreturn]] void fail(const std::string& text) {
  std::cerr << text << std::endl;
  std::exit(1);
}

// Returns a stub for all masters, or none if this router does not respond.
std::unique_ptr<Sns::Stub> connect(const std::string& router) {
  auto plaintext = grpc::InsecureChannelCredentials();
  grpc::ClientContext context;
  context.set_deadline(std::chrono::system_clock::now() + 2s);
  context.set_wait_for_ready(true);
  MastersRequest request;
  request.set_router(router);
  Masters masters;
  if (!Router::NewStub(grpc::CreateChannel(router, plaintext))->GetMasters(&context, request, &masters).ok()) return {};
  std::string target;
  for (const auto& address : masters.addresses()) target += (target.empty() ? "ipv4:" : ",") + address;
  grpc::ChannelArguments options;
  options.SetServiceConfigJSON(kServiceConfig);
  options.SetInt("grpc.max_reconnect_backoff_ms", 500);
  options.SetInt("grpc.per_rpc_retry_buffer_size", 2'000'000);
  options.SetInt("grpc.keepalive_time_ms", 6000);
  options.SetInt("grpc.keepalive_timeout_ms", 2000);
  options.SetInt("grpc.http2.ping_timeout_ms", 2000);
  options.SetInt("grpc.http2.max_pings_without_data", 0);
  return Sns::NewStub(grpc::CreateCustomChannel(target, plaintext, options));
}

bool succeeded(const grpc::Status& status, bool may_retry) {
  using namespace grpc;
  if (status.ok() || status.error_code() == ALREADY_EXISTS) return true;
  for (auto code : {UNAVAILABLE, UNKNOWN, INTERNAL, DEADLINE_EXCEEDED, CANCELLED, RESOURCE_EXHAUSTED})
    if (may_retry && status.error_code() == code) return false;
  fail(status.error_message());
}

// Both attempts have the same key, so the write takes effect once.
template <class Request, class Reply>
Reply write(Sns::Stub& sns, grpc::Status (Sns::Stub::*method)(grpc::ClientContext*, const Request&, Reply*),
            Request request) {
  std::random_device random;
  request.set_key(std::to_string(std::uniform_int_distribution<uint64_t>()(random)));
  Reply reply;
  for (bool may_retry = true;; may_retry = false) {
    grpc::ClientContext context;
    if (succeeded((sns.*method)(&context, request, &reply), may_retry)) return reply;
  }
}

int main(int argc, char** argv) {
  if (argc < 2) {
    std::cerr << "usage: " << argv[0] << " HOST:PORT..." << std::endl;
    return 2;
  }
  std::unique_ptr<Sns::Stub> sns;
  for (int i = 0; !(sns = connect(argv[1 + i % (argc - 1)])); i++)
    std::cerr << "waiting for a router" << std::endl;
  for (auto user : {"ann", "bob"}) {
    LoginRequest login;
    login.set_user(user);
    write(*sns, &Sns::Stub::Login, login);
  }
  FollowRequest follow;
  follow.set_user("bob");
  follow.set_target("ann");
  write(*sns, &Sns::Stub::Follow, follow);
  CreatePostRequest post;
  post.set_author("ann");
  post.add_texts("hello from C++");
  uint64_t position = write(*sns, &Sns::Stub::CreatePost, post).position();
  std::cout << "posted at " << position << std::endl;

  // Each call continues after the last post, so none is missing or printed twice.
  TimelineRequest request;
  request.set_user("bob");
  for (request.set_after_position(position - 1);; std::this_thread::sleep_for(50ms)) {
    grpc::ClientContext context;
    auto stream = sns->Timeline(&context, request);
    for (Posts posts; stream->Read(&posts);)
      for (const auto& one : posts.posts()) {
        std::cout << one.author() << ": " << one.text() << std::endl;
        request.set_after_position(one.position());
      }
    succeeded(stream->Finish(), true);
  }
}
