// The block has one text for all problems, and one for all notices. Only the holder of ship.lock
// writes them, so that process keeps the sentence of each topic in its own memory.
#include <map>
#include <mutex>

#include "replicator/base/text/shorten.h"
#include "replicator/os/this_process/process_table.h"
#include "replicator/shm/sequence_word.h"

namespace tanist {
namespace {

using Sentences = std::map<Topic, std::string>;

// Other processes see only the first topic. The topics on which they act go first. A disk that
// hangs is next, because it causes other problems.
constexpr std::array kFirstTopics{Topic::start, Topic::capture, Topic::restore, Topic::loss,
                                  Topic::disk};

// A later sentence may shorten the paths. If it would lose words, it is left out.
std::pair<Topic, std::string> join_sentences(const Sentences& sentences, size_t bytes_max) {
    constexpr std::string_view kMore = "; and more";
    std::vector<std::pair<Topic, std::string>> all(sentences.begin(), sentences.end());
    std::ranges::stable_sort(
        all, {}, [](const auto& one) { return std::ranges::find(kFirstTopics, one.first); });
    if (all.empty()) return {};
    std::string text = all[0].second;
    bool has_more = false;
    for (const auto& [topic, next] : all) {
        // One error may stop two parts. The sentence that quotes the other has the advice.
        if (text.find(next) != std::string::npos) continue;
        const bool quotes = next.find(text) != std::string::npos;
        const std::string longer = quotes ? next : text + "; also: " + next;
        const bool fits = !shorten(longer, bytes_max - kMore.size()).ends_with("...");
        if (fits) text = longer;
        has_more |= !fits;
    }
    const std::string_view end = has_more ? kMore : "";
    return {all[0].first, shorten(text, bytes_max - end.size()).append(end)};
}

// A view of one text. The Control owns the fields.
class TopicText {
  public:
    enum class Kind { problem, notice };
    TopicText(Kind kind, ControlBlock& block, const File& file)
        : key_(kind, file.path()),
          topic_(kind == Kind::problem ? block.problem_topic : block.notice_topic),
          sequence_(kind == Kind::problem ? block.problem_sequence : block.notice_sequence),
          text_(kind == Kind::problem ? block.problem : block.notice) {}

    std::string of(Topic topic) const { return read()[topic]; }

    void set(Topic topic, const std::string& sentence) {
        Sentences all = read();
        if (std::exchange(all[topic], sentence) != sentence) write(std::move(all));
    }

    void write(Sentences all) {
        std::erase_if(all, [](const auto& one) { return one.second.empty(); });
        const auto [topic, text] = join_sentences(all, text_.size() - 1);
        topic_.store(topic);
        write_text(sequence_, text_, text);
        table_.content.erase(key_);
        if (!all.empty()) table_.content.emplace(key_, std::move(all));
    }

  private:
    using Key = std::pair<Kind, std::string>;
    using Texts = std::map<Key, Sentences>;

    // If another process has written the text, the whole of it counts for its first topic.
    Sentences read() const {
        const std::pair shown(topic_.load(), get_text(text_));
        const auto own = table_.content.find(key_);
        const bool is_own =
            own != table_.content.end() && join_sentences(own->second, text_.size() - 1) == shown;
        return is_own ? own->second : Sentences{shown};
    }

    ProcessTable<Texts>& table_ = process_table<Texts>();
    const std::lock_guard<std::mutex> lock_{table_.mutex};  // also guards each write of a text
    const Key key_;
    std::atomic<Topic>& topic_;
    std::atomic<uint32_t>& sequence_;
    const TextField text_;
};

}  // namespace

void Control::set_problem(Topic topic, const std::string& sentence) {
    if (sentence.empty() && get(block_->problem[0]) == 0) return;
    TopicText(TopicText::Kind::problem, *block_, file_).set(topic, sentence);
}

void Control::reset_problems(Topic topic, const std::string& sentence) {
    TopicText(TopicText::Kind::problem, *block_, file_).write({{topic, sentence}});
}

std::string Control::problem(Topic topic) const {
    return TopicText(TopicText::Kind::problem, *block_, file_).of(topic);
}

void Control::set_notice(Topic topic, const std::string& sentence) {
    if (sentence.empty() && get(block_->notice[0]) == 0) return;
    TopicText(TopicText::Kind::notice, *block_, file_).set(topic, sentence);
}

void Control::reset_notices(Topic topic, const std::string& sentence) {
    TopicText(TopicText::Kind::notice, *block_, file_).write({{topic, sentence}});
}

std::string Control::notice(Topic topic) const {
    return TopicText(TopicText::Kind::notice, *block_, file_).of(topic);
}

}  // namespace tanist
