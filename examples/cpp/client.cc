// Posts as ann, then prints bob's timeline, and continues when a master fails. docs/grpc.md explains the recipe.
// Arguments: one or more routers, each as HOST:PORT. For TLS, set SNS_CA, and for a registered name also SNS_TOKEN.
#include <grpcpp/grpcpp.h>
#include <fstream>
#include <iostream>
#include <random>
#include <thread>
#include "service_config.h"
#include "tinysns/wire/v1/router.grpc.pb.h"
#include "tinysns/wire/v1/sns.grpc.pb.h"

using namespace tinysns::v1;
using namespace std::chrono_literals;
using Clock = std::chrono::system_clock;

std::string variable(const char* name) { return std::getenv(name) ? std::getenv(name) : ""; }
const std::string kCa = variable("SNS_CA"), kToken = variable("SNS_TOKEN");

[[noreturn]] void fail(const std::string& text) {
  std::cerr << text << std::endl;
  std::exit(1);
}

bool is_temporary(const grpc::Status& status) {
  using namespace grpc;
  for (auto code : {UNAVAILABLE, UNKNOWN, INTERNAL, DEADLINE_EXCEEDED, CANCELLED, RESOURCE_EXHAUSTED})
    if (status.error_code() == code) return true;
  return false;
}

uint64_t random_number() {
  std::random_device device;
  return std::uniform_int_distribution<uint64_t>()(device);
}

void add_token(grpc::ClientContext& context) {
  if (!kCa.empty() && !kToken.empty()) context.AddMetadata("authorization", "Bearer " + kToken);
}

std::shared_ptr<grpc::Channel> connect(const std::string& target, const std::string& name) {
  grpc::ChannelArguments options;
  options.SetServiceConfigJSON(kServiceConfig);
  options.SetInt("grpc.enable_http_proxy", 0);
  options.SetInt("grpc.max_reconnect_backoff_ms", 500);
  options.SetInt("grpc.per_rpc_retry_buffer_size", 2'000'000);
  options.SetInt("grpc.keepalive_time_ms", 6000);
  options.SetInt("grpc.keepalive_timeout_ms", 2000);
  options.SetInt("grpc.http2.ping_timeout_ms", 2000);
  options.SetInt("grpc.http2.max_pings_without_data", 0);
  if (kCa.empty()) return grpc::CreateCustomChannel(target, grpc::InsecureChannelCredentials(), options);
  grpc::SslCredentialsOptions tls;
  if (!std::getline(std::ifstream(kCa), tls.pem_root_certs, '\0')) fail("cannot read SNS_CA, " + kCa);
  options.SetString("grpc.default_authority", name);
  return grpc::CreateCustomChannel(target, grpc::SslCredentials(tls), options);
}

// Doubles up to 1 s, with jitter, so that retries do not feed an overload.
std::chrono::milliseconds backoff(int attempt) {
  return std::chrono::milliseconds((15 + random_number() % 16) << std::min(attempt, 5));
}

// Asks the routers in turn, until one responds.
Masters find_masters(const std::vector<std::string>& routers) {
  for (int attempt = 0;; attempt++) {
    MastersRequest request;
    request.set_router(routers[attempt % routers.size()]);
    grpc::ClientContext context;
    context.set_deadline(Clock::now() + 2s);
    Masters masters;
    auto status = Router::NewStub(connect(request.router(), "router.tinysns"))->GetMasters(&context, request, &masters);
    if (status.ok()) return masters;
    std::cerr << "waiting for a router: " << status.error_message() << std::endl;
    std::this_thread::sleep_for(backoff(attempt));
  }
}

// Retries for 15 s. Every attempt sends the same request, so a write with a key takes effect once.
template <class Request, class Reply>
Reply call(Sns::Stub& sns, grpc::Status (Sns::Stub::*method)(grpc::ClientContext*, const Request&, Reply*),
           const Request& request) {
  auto deadline = Clock::now() + 15s;
  for (int attempt = 0;; attempt++) {
    grpc::ClientContext context;
    context.set_deadline(deadline);
    add_token(context);
    Reply reply;
    auto status = (sns.*method)(&context, request, &reply);
    if (status.ok()) return reply;
    if (status.error_code() == grpc::ALREADY_EXISTS && std::is_same_v<Request, FollowRequest>) return reply;
    auto pause = backoff(attempt);
    if (!is_temporary(status) || Clock::now() + pause > deadline) fail(status.error_message());
    std::this_thread::sleep_for(pause);
  }
}

// Runs until `on_post` returns false. Each stream continues after the last post, so none is missing or repeated.
void timeline(Sns::Stub& sns, const std::string& user, uint64_t cursor,
              const std::function<bool(const TimelinePost&)>& on_post) {
  for (int attempt = 0;; attempt++) {
    TimelineRequest request;
    request.set_user(user);
    request.set_after_position(cursor);
    grpc::ClientContext context;
    add_token(context);
    auto stream = sns.Timeline(&context, request);
    for (Posts message; stream->Read(&message);)
      for (const auto& post : message.posts()) {
        if (!on_post(post)) return context.TryCancel();  // closes the timeline on the master
        cursor = post.position();
        attempt = 0;
      }
    if (auto status = stream->Finish(); !status.ok() && !is_temporary(status)) fail(status.error_message());
    std::this_thread::sleep_for(backoff(attempt));
  }
}

int main(int argc, char** argv) {
  if (argc < 2) {
    std::cerr << "usage: " << argv[0] << " HOST:PORT..." << std::endl;
    return 2;
  }
  Masters masters = find_masters({argv + 1, argv + argc});
  std::string target;
  for (const auto& address : masters.addresses()) target += (target.empty() ? "ipv4:" : ",") + address;
  Sns::Stub sns(connect(target, "master.tinysns"));
  for (auto user : {"ann", "bob"}) {
    LoginRequest login;
    login.set_user(user);
    login.set_key(std::to_string(random_number()));
    call(sns, &Sns::Stub::Login, login);
  }
  FollowRequest follow;
  follow.set_user("bob");
  follow.set_target("ann");
  follow.set_key(std::to_string(random_number()));
  call(sns, &Sns::Stub::Follow, follow);
  CreatePostRequest hello;
  hello.set_author("ann");
  hello.add_texts("hello from C++");
  hello.set_key(std::to_string(random_number()));
  uint64_t position = call(sns, &Sns::Stub::CreatePost, hello).position();
  std::cout << "posted at " << position << std::endl;
  timeline(sns, "bob", position - 1, [](const TimelinePost& post) {
    std::cout << post.author() << ": " << post.text() << std::endl;
    return true;
  });
}
