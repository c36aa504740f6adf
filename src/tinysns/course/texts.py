"""The reply texts for course clients, by dialect. Clients compare them exactly. docs/course.md lists them."""

from dataclasses import dataclass, replace

from tinysns.domain.writes import Follow, Login, Outcome, Write, user_of


@dataclass(frozen=True, slots=True)
class Dialect:
    """One set of reply texts. {user} stands for the name of the user."""

    name: str
    logged_in: str
    welcome_back: str
    login_refused: str
    """the name is invalid, or it is registered: course clients have no tokens"""
    already_in: str
    """single login: the user has an open timeline"""
    followed: str
    follow_unknown: str
    follow_again: str
    unfollowed: str
    unfollow_unknown: str
    unfollow_not_followed: str

    def reply(self, write: Write, outcome: Outcome) -> str | None:
        """Return the reply to a write, or None if course clients have no text for this outcome."""
        match write:
            case Login():
                texts = {
                    Outcome.DONE: self.logged_in,
                    Outcome.WELCOME_BACK: self.welcome_back,
                    Outcome.DENIED: self.login_refused,
                }
            case Follow():
                texts = {
                    Outcome.DONE: self.followed,
                    Outcome.UNKNOWN_USER: self.follow_unknown,
                    Outcome.DENIED: self.follow_unknown,
                    Outcome.ALREADY_FOLLOWING: self.follow_again,
                }
            case _:
                texts = {
                    Outcome.DONE: self.unfollowed,
                    Outcome.UNKNOWN_USER: self.unfollow_unknown,
                    Outcome.DENIED: self.unfollow_unknown,
                    Outcome.INVALID_TARGET: self.unfollow_unknown,
                    Outcome.NOT_FOLLOWING: self.unfollow_not_followed,
                }
        text = texts.get(outcome)
        return text and text.format(user=user_of(write))


SPRING2019 = Dialect(
    name="spring2019",
    logged_in="Login Successful!",
    welcome_back="Welcome Back {user}",
    login_refused="Invalid Username",
    already_in="Invalid Username",
    followed="Follow Successful",
    follow_unknown="Follow Failed -- Invalid Username",
    follow_again="Follow Failed -- Already Following User",
    unfollowed="UnFollow Successful",
    unfollow_unknown="UnFollow Failed -- Invalid Username",
    unfollow_not_followed="UnFollow Failed -- Not Following User",
)

FALL2022 = Dialect(
    name="fall2022",
    logged_in="Login Successful!",
    welcome_back="Welcome Back {user}",
    login_refused="you have already joined",
    already_in="you have already joined",
    followed="Follow Successful",
    follow_unknown="unkown user name",  # sic: clients expect this spelling
    follow_again="you have already joined",
    unfollowed="UnFollow Successful",
    unfollow_unknown="unknown follower username",
    unfollow_not_followed="you are not follower",
)

SPRING2020 = replace(
    FALL2022,
    name="spring2020",
    unfollow_unknown="Unknown follower",
    unfollow_not_followed="You are not a follower",
)

FALL2023 = Dialect(
    name="fall2023",
    logged_in="SUCCESS",
    welcome_back="SUCCESS",  # clients treat any other text as a refusal
    login_refused="FAILURE_INVALID_USERNAME",
    already_in="FAILURE_ALREADY_EXISTS",
    followed="SUCCESS",
    follow_unknown="FAILURE_INVALID_USERNAME",
    follow_again="FAILURE_ALREADY_EXISTS",
    unfollowed="SUCCESS",
    unfollow_unknown="FAILURE_INVALID_USERNAME",
    unfollow_not_followed="FAILURE_NOT_A_FOLLOWER",
)

MESSENGER = replace(
    SPRING2019,
    name="hw2",
    followed="Join Successful",
    follow_unknown="Join Failed -- Invalid Username",
    follow_again="Join Failed -- Already Following User",
    unfollowed="Leave Successful",
    unfollow_unknown="Leave Failed -- Invalid Username",
    unfollow_not_followed="Leave Failed -- Not Following User",
)
"""The texts of hw2.MessengerServer and hw4.MessengerServer. Some clients of csce438.SNSService also expect them."""

DIALECTS = {dialect.name: dialect for dialect in (SPRING2019, SPRING2020, FALL2022, FALL2023, MESSENGER)}
"""The dialects of csce438.SNSService. The settings of a cluster select one."""

EDITION2026 = replace(
    SPRING2020,
    name="2026",
    logged_in="Connection Successful",
    welcome_back="Connection Successful",
    login_refused="you are already connected",  # clients treat any other text as a success
    already_in="you are already connected",
    follow_unknown="user does not exist",
    unfollow_unknown="user does not exist",
)
"""The texts of csce_dsc.SNSService."""

UNFOLLOW = replace(
    SPRING2019,
    name="unfollow",
    unfollowed="Unfollow Successful",
    unfollow_unknown="Unfollow Failed -- Invalid Username",
    unfollow_not_followed="Unfollow Failed -- Not Following User",
)
"""The texts of csce438.SNSService/Unfollow in every dialect. Only the unfollow texts are used."""
